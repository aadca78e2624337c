package features

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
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
		"auth: {type: none}, isolate_failures: {first_probe: 2s}":            false,
		"auth: {type: none}, finish_abandoned_gets: true":                    true,
		"preset: zerion-developer":                                           true,
		"preset: zerion-developer, finish_abandoned_gets: false":             false,
		"auth: {type: none}, max_concurrent: 4":                              false,
		"auth: {type: none}, max_concurrent: 4, finish_abandoned_gets: true": true,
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

func TestEachGETWithoutALifetimeReachesTheProvider(t *testing.T) {
	onOneOrThreeNodes(t, "", func(t *testing.T, start func(string) *e2e.Cluster) {
		var jobs atomic.Int64
		queue := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			job := jobs.Add(1)
			time.Sleep(100 * time.Millisecond) // virtual
			fmt.Fprint(w, job)
		}))
		c := start(fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {upstream: %q, auth: {type: none}}}", queue.URL))
		urls := c.URLs("/api/jobs/next")
		for range 2 {
			e2e.Together(3, func(i int) { c.Client.Send(http.MethodGet, urls[i%len(urls)], "") })
		}
		if jobs.Load() != 6 {
			t.Errorf("six polls have taken %d jobs", jobs.Load())
		}
	})
}
