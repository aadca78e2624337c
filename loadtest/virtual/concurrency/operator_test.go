package concurrency

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// work keeps 16 requests going for 20 s.
func (s *site) work(takes time.Duration) (wait func()) {
	var load sync.WaitGroup
	began := time.Now()
	for worker := range 16 {
		load.Go(func() {
			for i := 0; time.Since(began) < 20*time.Second; i++ {
				s.get(s.url(worker+i, fmt.Sprint(worker, "/", i), takes), time.Minute, "")
			}
		})
	}
	return load.Wait
}

func (s *site) expectText(text, unwanted string, wanted ...string) {
	s.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) || strings.Contains(text, unwanted) {
			s.t.Errorf("want %q and no %q in %.2000s", want, unwanted, text)
		}
	}
}

func TestWaitsAndRefusalsNameTheSetting(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 3, "max_concurrent: 4, max_wait: 10s", "rate_limit: {per_provider: {api: {rate: 100}}}")
		wait := s.work(time.Second / 2)
		time.Sleep(15 * time.Second) // virtual
		s.expectText(s.Client.Get(s.ControlURL()+"/status").Body, "needed_rate", "wait seconds for max_concurrent")
		page, _ := s.Client.Try(http.MethodGet, s.ControlURL()+"/status", "", "Accept", "text/html")
		s.expectText(page.Body, "for quota", "of 4 open", "Waiting for max_concurrent")
		preview, _ := s.Client.Try(http.MethodPost, s.ControlURL()+"/api/v1/explain", `{"method":"GET","target":"/api/x"}`, "Content-Type", "application/json")
		s.expectText(preview.Body, "more in", "would wait up to 10s for max_concurrent")
		refusal, _ := s.Client.Try(http.MethodGet, s.url(0, "x", 0), "", "X-Proxy-Max-Wait", "0")
		s.expectText(refusal.Body, "no_lease", `"limit":"max_concurrent"`, "max_concurrent of 4")
		wait()
		for range 16 {
			time.Sleep(5 * time.Second) // virtual
			s.expectText(s.Client.Get(s.ControlURL()+"/status").Body, "higher rate", `"max_concurrent"`)
		}
	})
}

func TestWaitsForARateDoNotBlameTheSetting(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		s := start(t, 3, "max_concurrent: 4, max_wait: 10s", "rate_limit: {per_provider: {api: {rate: 5}}}")
		defer s.work(50 * time.Millisecond)()
		time.Sleep(15 * time.Second) // virtual
		s.expectText(s.Client.Get(s.ControlURL()+"/status").Body, "waits_at_cap", "long_waits")
	})
}
