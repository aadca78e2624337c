package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/controlplane/linearizability"
	"apiproxy.internal/loadtest/internal/clustertest"
)

// kills is how often the controller is killed.
func kills() int {
	if long() {
		return 20
	}
	return 4
}

// doubtful is a change whose answer was lost.
type doubtful struct {
	*linearizability.Call
	author string
}

// writer does to the configuration what the judge knows, over the API.
type writer struct {
	*clustertest.Admin
	base string
}

// burst is the part of a document that the judge looks at.
type judged struct {
	RateLimit struct {
		Global struct {
			Burst int64 `json:"burst"`
		} `json:"global"`
		PerIP struct {
			Burst int64 `json:"burst"`
		} `json:"per_ip"`
	} `json:"rate_limit"`
}

// errUnmade is the answer of a controller that has done nothing, and never will.
var errUnmade = errors.New("nothing was changed")

// unmade reports whether a change was surely not made: nobody was there, or that was said.
func unmade(err error) bool { return nobodyThere(err) || errors.Is(err, errUnmade) }

func nobodyThere(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return ok && dial.Op == "dial"
}

// do makes a call; an error is for an answer that was lost, or see unmade.
func (w writer) do(in linearizability.Input, author string) (out linearizability.Output, err error) {
	header := []string{"Authorization", "Bearer " + clustertest.Token, "X-Change-Author", author}
	if in.Expect != 0 {
		header = append(header, "If-Match", fmt.Sprintf(`"%d"`, in.Expect))
	}
	method, body := http.MethodPatch, ""
	switch in.Kind {
	case linearizability.Get:
		method, body = http.MethodGet, ""
	case linearizability.Put:
		method, body = http.MethodPut, fmt.Sprintf(document, in.A, in.B)
	case linearizability.PatchA:
		body = fmt.Sprintf(`{"rate_limit":{"global":{"burst":%d}}}`, in.A)
	case linearizability.PatchB:
		body = fmt.Sprintf(`{"rate_limit":{"per_ip":{"burst":%d}}}`, in.B)
	}
	a, err := w.Try(method, w.base+"/api/v1/config", body, header...)
	switch {
	case err != nil:
		return out, err
	case a.Status == http.StatusPreconditionFailed:
		return linearizability.Output{Stale: true}, nil
	case a.Status == http.StatusServiceUnavailable && a.Header.Get("Retry-After") != "":
		return out, fmt.Errorf("%w: %s", errUnmade, a.Body)
	case a.Header.Get("X-Degraded") != "":
		return out, fmt.Errorf("%w: this is a copy, and promises nothing", errUnmade)
	case a.Status != http.StatusOK:
		return out, fmt.Errorf("%d %s", a.Status, a.Body)
	}
	if _, err := fmt.Sscanf(a.Header.Get("ETag"), `"%d"`, &out.State.Revision); err != nil {
		return out, err
	}
	if in.Kind == linearizability.Get {
		var j judged
		if err := json.Unmarshal([]byte(a.Body), &j); err != nil {
			return out, err
		}
		out.State.A, out.State.B = j.RateLimit.Global.Burst, j.RateLimit.PerIP.Burst
	}
	return out, nil
}

const document = `{"rate_limit":{"global":{"rate":1,"burst":%d},"per_ip":{"rate":1,"burst":%d}}}`

// authorsOf are the revisions that are remembered, by author.
func authorsOf(c *clustertest.Admin) map[string]uint64 {
	c.T.Helper()
	var list struct {
		Revisions []struct {
			Revision uint64
			Author   string
		}
	}
	clustertest.Decode(c.T, c.API("GET", "/api/v1/config/revisions", "").Body, &list)
	all := map[string]uint64{}
	for _, r := range list.Revisions {
		all[r.Author] = r.Revision
	}
	return all
}

// A controller that is killed while clients read, put and patch loses no change
// that it acknowledged, invents none, and shows everybody the same history.
func TestKillsLoseNothing(t *testing.T) {
	t.Parallel()
	f, c := startFleet(t, 0, fmt.Sprintf(document, 1, 1))
	first, err := writer{c, f.ControlURL}.do(linearizability.Input{Kind: linearizability.Get}, "")
	if err != nil {
		t.Fatal(err)
	}
	h := linearizability.New(first.State)
	for round := range kills() {
		var (
			wg    sync.WaitGroup
			mu    sync.Mutex
			doubt []doubtful
		)
		before := h.Len()
		w := writer{c, f.ControlURL}
		for who := range 4 {
			wg.Go(func() {
				known := first.State.Revision
				for n := 0; ; n++ {
					in := linearizability.Input{
						Kind: []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.PatchA, linearizability.PatchB}[rand.IntN(4)],
						A:    1 + rand.Int64N(1e9), B: 1 + rand.Int64N(1e9),
					}
					if in.Kind == linearizability.Put || in.Kind != linearizability.Get && rand.IntN(2) == 0 {
						in.Expect = known // a put must name one
					}
					author := fmt.Sprint(round, "-", who, "-", n)
					call := h.Call(who, in)
					out, err := w.do(in, author)
					if err != nil {
						if in.Kind != linearizability.Get {
							mu.Lock()
							doubt = append(doubt, doubtful{call, author})
							mu.Unlock()
						}
						return
					}
					call.Done(out)
					if !out.Stale {
						known = out.State.Revision
					} else if now, err := w.do(linearizability.Input{Kind: linearizability.Get}, ""); err == nil {
						known = now.State.Revision
					}
				}
			})
		}
		more := before + 10 + rand.IntN(40)
		c.Eventually("some calls", func() bool { return h.Len() >= more })
		f.Controller.Kill()
		wg.Wait()
		if err := f.StartController(); err != nil {
			t.Fatal(err)
		}
		past := authorsOf(c) // it knows whether a change whose answer was lost was made
		for _, d := range doubt {
			if revision := past[d.author]; revision != 0 {
				d.Done(linearizability.Output{State: linearizability.State{Revision: revision}})
			}
		}
		call := h.Call(0, linearizability.Input{Kind: linearizability.Get})
		now, err := writer{c, f.ControlURL}.do(linearizability.Input{Kind: linearizability.Get}, "")
		if err != nil {
			t.Fatal(err)
		}
		call.Done(now)
	}
	t.Logf("%d calls, %d kills", h.Len(), kills())
	if err := h.Check(time.Minute, filepath.Join(os.TempDir(), "cluster-history.html")); err != nil {
		t.Fatal(err)
	}
}
