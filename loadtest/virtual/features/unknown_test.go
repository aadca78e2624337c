package features

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// onOneOrThreeNodes runs a test on a standalone node, and on three nodes with a controller.
func onOneOrThreeNodes(t *testing.T, name string, test func(t *testing.T, start func(yaml string) *e2e.Cluster)) {
	e2e.RunVirtual(t, name+" nodes=1", func(t *testing.T) {
		test(t, func(yaml string) *e2e.Cluster { return e2e.Start(t, 1, yaml) })
	})
	e2e.RunVirtual(t, name+" nodes=3", func(t *testing.T) {
		test(t, func(yaml string) *e2e.Cluster { return e2e.Start(t, 3, yaml, e2e.Controlled) })
	})
}

// A long poll takes a message only while its request is open.
func TestOnlyAPresetsGETOutlastsItsCaller(t *testing.T) {
	for settings, outlasts := range map[string]bool{
		"auth: {type: none}": false,
		"auth: {type: none}, isolate_failures: {first_probe: 2s}":             false,
		"auth: {type: none}, finish_abandoned_gets: true":                     true,
		"preset: zerion-developer":                                            true,
		"preset: zerion-developer, finish_abandoned_gets: false":              false,
		"auth: {type: none}, max_concurrent: 4":                               true,
		"auth: {type: none}, max_concurrent: 4, finish_abandoned_gets: false": false,
	} {
		onOneOrThreeNodes(t, settings, func(t *testing.T, start func(string) *e2e.Cluster) {
			var taken atomic.Bool
			queue := e2e.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				select {
				case <-time.After(4 * time.Second):
					taken.Store(true)
				case <-r.Context().Done():
				}
			}))
			c := start(fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {upstream: %q, %s}}", queue.URL, settings))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			poll, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL(0)+"/api/messages", http.NoBody)
			rig.Must(t, err)
			if response, err := c.Client.Transport.RoundTrip(poll); err == nil {
				response.Body.Close()
				t.Fatalf("the poll has got %s", response.Status)
			}
			time.Sleep(15 * time.Second) // virtual
			if taken.Load() != outlasts {
				t.Errorf("the request has outlasted its caller: %v, want %v", taken.Load(), outlasts)
			}
		})
	}
}

// The mode is the one that init and providers add write.
func TestEachGETWithoutALifetimeReachesTheProvider(t *testing.T) {
	onOneOrThreeNodes(t, "", func(t *testing.T, start func(string) *e2e.Cluster) {
		var jobs atomic.Int64
		queue := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			job := jobs.Add(1)
			time.Sleep(100 * time.Millisecond) // virtual
			fmt.Fprint(w, job)
		}))
		c := start(fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {upstream: %q, auth: {type: none}, cache_mode: rfc9111}}", queue.URL))
		urls := c.URLs("/api/jobs/next")
		for range 2 {
			e2e.Together(3, func(i int) { c.Client.Send(http.MethodGet, urls[i%len(urls)], "") })
		}
		if jobs.Load() != 6 {
			t.Errorf("six polls have taken %d jobs", jobs.Load())
		}
	})
}

func TestBudgetRefusesAChatStreamWithoutUsage(t *testing.T) {
	const token = "the-token-of-the-team-with-a-budget"
	for preset, path := range map[string]string{
		"openai": "/chat/completions", "anthropic": "/v1/chat/completions", "gemini": "/v1beta/openai/chat/completions",
	} {
		onOneOrThreeNodes(t, preset, func(t *testing.T, start func(string) *e2e.Cluster) {
			var billed atomic.Int64
			model := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				billed.Add(2020)
				w.Header().Set("Content-Type", "text/event-stream")
				fmt.Fprint(w, "data: {\"usage\":{\"prompt_tokens\":10,\"completion_tokens\":2010,\"total_tokens\":2020}}\n\ndata: [DONE]\n\n")
			}))
			c := start(fmt.Sprintf(`proxy: {unknown_callers: allow}
providers: {api: {preset: %s, upstream: %q, auth: {value_env: ALCHEMY_API_KEY}}}
callers: {team: {tokens: [{sha256: %q}], budgets: {api: {all: {limit: 20k, per: 8000h}}}}}`, preset, model.URL, config.HashedToken("", token).SHA256))
			urls := c.URLs("/api" + path)
			chat := func(i int, members string, header ...string) e2e.Answer {
				header = append(header, "Content-Type", "application/json")
				answer, err := c.Client.Try(http.MethodPost, urls[i%len(urls)], `{"max_tokens":100,`+members+`}`, header...)
				rig.Must(t, err)
				return answer
			}
			asTeam, long := []string{"Authorization", "Bearer " + token}, `"messages":"`+strings.Repeat("word ", 20_000)+`",`
			for i, members := range []string{`"stream":true`, `"stream":true,"stream_options":{"include_usage":false}`, long + `"stream":true`} {
				if a := chat(i, members, asTeam...); a.Status != http.StatusForbidden || !strings.Contains(a.Body, "set stream_options.include_usage to true") {
					t.Errorf("%.80s: got %d %s", members, a.Status, a.Body)
				}
			}
			for i := range 15 {
				chat(i, `"stream":true,"stream_options":{"include_usage":true}`, asTeam...)
				time.Sleep(2 * time.Second) // virtual
			}
			if got := billed.Load(); got != 20_200 {
				t.Errorf("%d tokens are billed, want the budget and the rest of one request", got)
			}
			if a := chat(0, `"stream":true`); a.Status != http.StatusOK {
				t.Errorf("a caller without a budget got %d %s", a.Status, a.Body)
			}
		})
	}
}
