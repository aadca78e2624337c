package node

import (
	"fmt"
	"net/http"
	"testing"
)

func TestRestartDoesNotRefillASlidingWindow(t *testing.T) {
	up, dir := newUpstream(t), t.TempDir()
	served := func(b *bench, requests int) (n int) {
		for i := range requests {
			if resp, _ := b.get(fmt.Sprint("/up/", i)); resp.StatusCode == http.StatusOK {
				n++
			}
		}
		return n
	}
	for _, row := range []struct {
		crash          bool
		requests, want int
	}{{false, 2, 2}, {true, 1, 1}, {false, 5, 0}} {
		b := start(t, func(o *Options) {
			doc := new(text)
			doc.set("plans: {p: {windows: {w: {limit: 5, per: 60s, shape: rolling}}}}\nproviders: {up: {upstream: '" + up.URL + "', plan: p, cache_mode: off}}")
			o.DataDir, o.Source = dir, doc.source
		})
		if got := served(b, row.requests); got != row.want {
			t.Errorf("%+v: %d served", row, got)
		}
		if row.crash {
			if got := served(b, 5); got != 2 {
				t.Errorf("%d more served after 3 of 5", got)
			}
		}
		whileRunning, _ := b.dir.Slots()
		if err := b.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if row.crash { // It saves nothing.
			if err := b.dir.SaveSlots(whileRunning); err != nil {
				t.Fatal(err)
			}
		}
	}
}
