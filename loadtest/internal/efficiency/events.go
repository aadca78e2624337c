package efficiency

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
)

// eventSource responds with server-sent events until the client leaves.
type eventSource struct {
	mu   sync.Mutex // guards open and all writes to it
	open map[http.ResponseWriter]bool
}

func (s *eventSource) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // else nginx delays events
	s.mu.Lock()
	if s.open == nil {
		s.open = map[http.ResponseWriter]bool{}
	}
	s.open[w] = http.NewResponseController(w).Flush() == nil
	s.mu.Unlock()
	<-r.Context().Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, w)
}

const tokenEvent = `data: {"id":"chatcmpl-0123456789abcdefghijklmnopqrs","object":"chat.completion.chunk","created":1800000000,"model":"any",` +
	`"choices":[{"index":0,"delta":{"content":" word"},"logprobs":null,"finish_reason":null}],"usage":null}` + "\n\n"

func (s *eventSource) push() (sent int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.open {
		if _, err := io.WriteString(w, tokenEvent); err == nil && http.NewResponseController(w).Flush() == nil {
			sent++
		}
	}
	return sent
}

var longPrompt = `{"messages":[{"role":"user","content":"` + strings.Repeat("word ", 48<<10/5) + `"}],"model":"any","stream":true}`

// events measures metered streams. Each has a prompt of 48 KiB.
func (e *Efficiency) events(ctx context.Context) error {
	return e.streams(ctx, streamLoad{"event streams", openEvents, func(r *testbed) int { return r.events.push() }})
}

func openEvents(ctx context.Context, r *testbed, events *atomic.Int64) error {
	url := strings.Replace(r.urls[0], "/eth/", "/llm/", 1) + "chat/completions"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(longPrompt))
	if err != nil {
		return err
	}
	response, err := r.client.Transport.RoundTrip(request) // The client's timeout would end the stream.
	if err != nil {
		return err
	}
	r.cleanup = append(r.cleanup, func() { _ = response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("a stream got status %d", response.StatusCode)
	}
	go func() {
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			if len(lines.Bytes()) == 0 {
				events.Add(1)
			}
		}
	}()
	return nil
}
