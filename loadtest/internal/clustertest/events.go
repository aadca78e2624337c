package clustertest

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

// Event is one of the stream of events.
type Event struct {
	name                      string
	Node, Incarnation, Reason string
}

// Stream is what was heard of it, and not yet waited for.
type Stream struct {
	c    *Admin
	mu   sync.Mutex
	past []Event
}

// ListenToEvents hears the controller's events until the end of the test.
func (c *Admin) ListenToEvents() *Stream {
	c.T.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	req, err := http.NewRequestWithContext(ctx, "GET", c.BaseURL()+"/api/v1/events", nil)
	rig.Must(c.T, err)
	resp, err := (&http.Client{Transport: c.Transport}).Do(req)
	rig.Must(c.T, err)
	s := &Stream{c: c}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { _ = resp.Body.Close() }()
		name := ""
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			if rest, ok := strings.CutPrefix(lines.Text(), "event:"); ok {
				name = strings.TrimSpace(rest)
			}
			if rest, ok := strings.CutPrefix(lines.Text(), "data:"); ok {
				e := Event{name: name}
				if json.Unmarshal([]byte(rest), &e) == nil {
					s.mu.Lock()
					s.past = append(s.past, e)
					s.mu.Unlock()
				}
			}
		}
	}()
	c.T.Cleanup(func() { cancel(); <-done })
	return s
}

// Wait waits for an event of a node and forgets it and those before.
func (s *Stream) Wait(t testing.TB, name, node string) (found Event) {
	t.Helper()
	s.c.Eventually(name+" of "+node, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for i, e := range s.past {
			if e.name == name && e.Node == node {
				found, s.past = e, s.past[i+1:]
				return true
			}
		}
		return false
	})
	return found
}
