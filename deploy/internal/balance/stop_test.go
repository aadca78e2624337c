package balance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"apiproxy.internal/shared/testkit/porttest"
)

// The stream passes a worker of each nginx, and ends only if they do.
func TestStopEndsAnOpenStream(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			fmt.Fprintln(w, "first event")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	}))
	defer node.Close()
	settings := Settings{
		Nodes: node.Listener.Addr().String(), Listen: fmt.Sprintf("127.0.0.1:%d", porttest.Port(t)),
		Dir: shortDir(t), Nginx: findNginx(t), stopTimeout: 50 * time.Millisecond,
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- Run(ctx, settings, nil, slog.New(slog.DiscardHandler)) }()
	s := &stand{t: t, url: "http://" + settings.Listen, dir: settings.Dir}
	s.eventually("the node is reached", func() bool { code, _ := s.get("/ready"); return code == http.StatusOK })
	stream, err := (&http.Client{Timeout: 30 * time.Second}).Get(s.url + "/stream")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()

	stop()
	if err = <-ended; err != nil {
		t.Error(err)
	}
	if _, err = io.ReadAll(stream.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the stream was not cut: %v", err)
	}
}
