package features

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/cluster"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// reloadable starts competing callers from a file. reload replaces the limit and the period of their minute.
func reloadable(t *testing.T, layout string) (w *watched, reload func(window string)) {
	provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	yaml, file := strings.Replace(competingConfig(), "UPSTREAM", provider.URL, 1), filepath.Join(t.TempDir(), "config.yaml")
	rig.Must(t, os.WriteFile(file, []byte(yaml), 0o600))
	w = &watched{t: t}
	w.Cluster = e2e.Start(t, map[string]int{"standalone": 1, "run": 1, "fleet": 3}[layout], yaml, func(o *cluster.Options) {
		o.ConfigFile = file
		if layout != "standalone" {
			e2e.Controlled(o)
		}
	})
	return w, func(window string) {
		rig.Must(t, os.WriteFile(file, []byte(strings.Replace(yaml, "limit: 100, per: minute", window, 1)), 0o600))
		rig.Must(t, w.Reload())
	}
}

// Priorities do not divide an hour or a day, even if it was an overloaded minute before a reload.
func TestThrottlingEndsWhenThePeriodBecomesLong(t *testing.T) {
	for _, window := range []string{"limit: 20000, per: day", "limit: 1500, per: hour"} {
		for _, layout := range []string{"standalone", "run", "fleet"} {
			t.Run(fmt.Sprint(window, "/", layout), func(t *testing.T) {
				e2e.VirtualAt(t, time.Date(2026, time.December, 10, 12, 0, 0, 0, time.UTC), func(t *testing.T) {
					w, reload := reloadable(t, layout)
					senders := []sender{steady("high", 30), job("b")}
					var served, refused int64
					done := make(chan struct{})
					go func() {
						defer close(done)
						allServed, allRefused := w.compete(4, 6, senders)
						served, refused = allServed[1].Load(), allRefused[1].Load()
					}()
					time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + 200*time.Second))) // virtual
					reload(window)
					<-done
					if refused > 0 || served < 500 {
						t.Errorf("in two minutes the job is refused %d times, and served %d times", refused, served)
					}
				})
			})
		}
	}
}
