package features

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// reloadable starts competing callers from a file. reload replaces a text in it.
func reloadable(t *testing.T, layout string) (w *watched, reload func(old, replacement string)) {
	provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	yaml, file := strings.Replace(competingConfig(), "UPSTREAM", provider.URL, 1)+"\nproxy: {unknown_callers: allow}", filepath.Join(t.TempDir(), "config.yaml")
	rig.Must(t, os.WriteFile(file, []byte(yaml), 0o600))
	w = &watched{t: t}
	w.Cluster = e2e.Start(t, map[string]int{"standalone": 1, "run": 1, "fleet": 3}[layout], yaml, func(o *cluster.Options) {
		o.ConfigFile = file
		if layout != "standalone" {
			e2e.Controlled(o)
		}
	})
	return w, func(old, replacement string) {
		changed := strings.Replace(yaml, old, replacement, 1)
		if err := errors.Join(os.WriteFile(file, []byte(changed), 0o600), w.Reload()); err != nil {
			t.Error(err)
		}
	}
}

// Priorities do not divide an hour or a day, even if it was an overloaded minute before a reload.
func TestThrottlingEndsWhenThePeriodBecomesLong(t *testing.T) {
	for _, window := range []string{"limit: 20000, per: day", "limit: 1500, per: hour"} {
		for _, layout := range []string{"standalone", "run", "fleet"} {
			t.Run(fmt.Sprint(window, "/", layout), func(t *testing.T) {
				e2e.VirtualAt(t, time.Date(2026, time.December, 10, 12, 0, 0, 0, time.UTC), func(t *testing.T) {
					w, reload := reloadable(t, layout)
					inFourthMinute := time.Now().Truncate(time.Minute).Add(time.Minute + 200*time.Second)
					time.AfterFunc(time.Until(inFourthMinute), func() { reload("limit: 100, per: minute", window) })
					served, refused := w.compete(4, 6, []sender{steady("high", 30), job("b")})
					if refused[1].Load() > 0 || served[1].Load() < 500 {
						t.Errorf("in two minutes the job is refused %d times, and served %d times", refused[1].Load(), served[1].Load())
					}
				})
			})
		}
	}
}

func TestCallerDoesNotYieldToItsFormerPriority(t *testing.T) {
	for _, layout := range []string{"standalone", "fleet"} {
		t.Run(layout, func(t *testing.T) {
			e2e.VirtualAt(t, time.Date(2026, time.December, 10, 12, 0, 0, 0, time.UTC), func(t *testing.T) {
				w, reload := reloadable(t, layout)
				inFirstMinute := time.Now().Truncate(time.Minute).Add(time.Minute + 40*time.Second)
				time.AfterFunc(time.Until(inFirstMinute), func() { reload("priority: high", "priority: low") })
				// The second caller makes the first one compete.
				served, refused := w.compete(0, 2, []sender{bursts("high", 80, 1), bursts("a", 1, 30)})
				if refused[0].Load() > 0 {
					t.Errorf("it is refused %d times, and served %d times", refused[0].Load(), served[0].Load())
				}
			})
		})
	}
}
