package httpapi

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"
)

// maxSilence is how long a leader may fail its health checks.
const maxSilence = 4 * time.Second

// forward sends a request to the leader once. Responses may be slow on purpose (?wait=, event
// streams), so there is no deadline: the request ends when the leader fails its health checks.
func (t toLeader) forward(r *http.Request, leader *url.URL) (*http.Response, error) {
	ctx, cancel := context.WithCancel(r.Context())
	go t.watch(ctx, cancel, leader)
	// The kernel accepts connections for a frozen leader, which would apply the change on waking.
	if !isRead(r) && !t.responds(ctx, leader) {
		cancel()
		return nil, errNobody
	}
	out := r.Clone(ctx)
	out.URL.Scheme, out.URL.Host = leader.Scheme, leader.Host
	if r.Body != nil {
		out.Body, _ = r.GetBody() // see Standby.ServeHTTP
	}
	if t.ForwardKey != nil {
		out.Header.Set(signatureHeader, callerSignature(out, t.ForwardKey()))
	}
	resp, err := t.Reach.RoundTrip(out)
	if err != nil {
		cancel()
		return nil, err
	}
	resp.Body = watchedBody{resp.Body, cancel}
	return resp, nil
}

// watch cancels ctx once the leader has been silent for too long.
func (t toLeader) watch(ctx context.Context, cancel context.CancelFunc, leader *url.URL) {
	timeout := time.AfterFunc(maxSilence, cancel)
	defer timeout.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(maxSilence / 4):
		}
		if t.responds(ctx, leader) {
			timeout.Reset(maxSilence)
		}
	}
}

func (t toLeader) responds(ctx context.Context, leader *url.URL) bool {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, leader.String()+"/health", nil)
	if err != nil {
		return false
	}
	resp, err := t.Reach.RoundTrip(r)
	if err == nil {
		_ = resp.Body.Close()
	}
	return err == nil
}

// watchedBody ends the health checks with the response.
type watchedBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

func (b watchedBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}
