package node

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit/waittest"
)

// Windows of 5 units. The period is long enough that no test meets its boundary by chance.
const (
	fivePerPeriod = "{limit: 5, per: month}"
	fiveRolling   = "{limit: 5, per: 60s, shape: rolling}"
)

// startWithPlan starts a standalone node whose provider "up" has one window, and whose provider
// "free" has none.
func startWithPlan(t *testing.T, dir, window string) *bench {
	t.Helper()
	up := newUpstream(t)
	return start(t, func(o *Options) {
		doc := new(text)
		doc.set(fmt.Sprintf("%splans: {p: {windows: {w: %s}}}\nproviders: {up: {upstream: '%s', plan: p, cache_mode: off, max_wait: 10s}, free: {upstream: '%[3]s'}}",
			unlimited, window, up.URL))
		o.DataDir, o.NodeID, o.Source = dir, "", doc.source
	})
}

func (b *bench) served(requests int) (served int) {
	for range requests {
		if resp, _ := b.get("/up/x"); resp.StatusCode == http.StatusOK {
			served++
		}
	}
	return served
}

func (b *bench) mustStop() {
	b.t.Helper()
	if err := b.Stop(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) wantMetric(sample string) {
	b.t.Helper()
	if _, all := b.get("/metrics"); !strings.Contains(all, "\n"+sample+"\n") {
		b.t.Errorf("the metrics lack %s", sample)
	}
}

func TestDamageToAnyFileNeitherRefillsNorStops(t *testing.T) {
	damages := map[string]func(path string, data []byte) error{
		"cut short": func(path string, data []byte) error { return os.WriteFile(path, data[:len(data)/2], 0o600) },
		"zeroed":    func(path string, data []byte) error { return os.WriteFile(path, make([]byte, len(data)), 0o600) },
		"deleted":   func(path string, _ []byte) error { return os.Remove(path) },
	}
	spendThree := func(window string) string {
		b := startWithPlan(t, t.TempDir(), window)
		if got := b.served(3); got != 3 {
			t.Fatalf("%d of 3 served", got)
		}
		b.mustStop()
		return b.options.DataDir
	}
	for window, stateFile := range map[string]string{fivePerPeriod: "periods.json", fiveRolling: "slots.json"} {
		names, _ := fs.Glob(os.DirFS(spendThree(window)), "*")
		if !slices.Contains(names, stateFile) {
			t.Fatalf("%s is not among %v", stateFile, names)
		}
		for _, name := range names {
			for how, damage := range damages {
				dir := spendThree(window)
				data, err := os.ReadFile(filepath.Join(dir, name))
				if err == nil {
					err = damage(filepath.Join(dir, name), data)
				}
				if err != nil {
					t.Fatal(err)
				}
				next := startWithPlan(t, dir, window)
				if got := next.served(5); got != 2 {
					t.Errorf("%s %s: %d served after 3 of 5, want 2", name, how, got)
				}
				next.mustStop()
			}
		}
	}
}

func TestLostTotalsRefuseAndSayHowToGoOn(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, "periods.json", `{"window/up/defa`)
	var b *bench
	for range 2 { // a restart does not refill the period
		if b != nil {
			b.mustStop()
		}
		b = startWithPlan(t, dir, fivePerPeriod)
		resp, body := b.get("/up/x")
		if resp.StatusCode != http.StatusServiceUnavailable || !strings.Contains(body, "delete periods.json.damaged") || strings.Contains(body, "quota-exceeded") {
			t.Errorf("%d %s", resp.StatusCode, body)
		}
		if resp, _ := b.get("/free/x"); resp.StatusCode != http.StatusOK {
			t.Errorf("a provider without a plan: %d", resp.StatusCode)
		}
		if _, page := b.get("/status"); !strings.Contains(page, `"reason":"total_unknown"`) {
			t.Errorf("the status does not show it: %s", page)
		}
		if log := b.stderr.get(); !strings.Contains(log, "delete periods.json.damaged") {
			t.Errorf("the log does not say how to go on:\n%s", log)
		}
		b.wantMetric("api_proxy_unknown_totals 1")
	}
	if err := os.Remove(b.dataFile("periods.json.damaged")); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "a request is served", func() bool {
		resp, body := b.get("/up/x")
		if resp.StatusCode == http.StatusTooManyRequests {
			t.Fatalf("a refusal in between: %s", body)
		}
		return resp.StatusCode == http.StatusOK
	})
	// The node may notice the deletion between a refusal and its explanation.
	late := admission.Refusal{Cause: admission.Exhausted, Cost: config.Unit}
	for _, p := range b.inForce().Plans {
		if p.Name == "up" {
			late.Window = p.Accounts[0].Windows[0]
		}
	}
	waittest.Until(t, "the loss is accepted", func() bool { return b.gauges().UnknownTotals == 0 })
	if cause := b.usage.Refusal(&late); cause.Detail == "" || cause.RetryAfter != time.Second {
		t.Errorf("a refusal from before the deletion: %+v", cause)
	}
	if got := b.served(10); got != 4 {
		t.Errorf("%d more served after 1 of 5", got)
	}
	if resp, body := b.get("/up/x"); resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("after 5 of 5: %d %s", resp.StatusCode, body)
	}
	b.wantMetric("api_proxy_unknown_totals 0")
}

func TestLostTotalsEndWithTheirPeriod(t *testing.T) {
	dir := t.TempDir()
	lost := time.Now().AddDate(0, 0, -32)
	put(t, dir, "periods.json.damaged", "{")
	if err := os.Chtimes(filepath.Join(dir, "periods.json.damaged"), lost, lost); err != nil {
		t.Fatal(err)
	}
	if got := startWithPlan(t, dir, fivePerPeriod).served(10); got != 5 {
		t.Errorf("%d of 5 served in the month after the loss", got)
	}
}

// wantDiskRefusal sends requests until the units in memory are spent.
func (b *bench) wantDiskRefusal(words, cause string) (served int) {
	b.t.Helper()
	for ; served < 100; served++ {
		req, _ := http.NewRequest(http.MethodGet, b.url("/up/x"), nil)
		req.Header.Set("X-Proxy-Max-Wait", "0s")
		resp, err := b.client.Do(req)
		if err != nil {
			b.t.Fatal(err)
		}
		body := new(lines)
		_ = resp.Write(body)
		if resp.StatusCode == http.StatusOK || strings.Contains(body.get(), "too slow") {
			continue
		}
		text := body.get()
		if resp.StatusCode != http.StatusServiceUnavailable || !strings.Contains(text, words) ||
			strings.Contains(text, "quota-exceeded") || strings.Contains(text, "controller") {
			b.t.Errorf("want a refusal that says %q:\n%s", words, text)
		}
		if _, all := b.get("/metrics"); strings.Contains(all, `api_proxy_disk_errors_total{cause="`+cause+`"} 0`) || !strings.Contains(all, cause) {
			b.t.Errorf("no error is counted as %s", cause)
		}
		return served
	}
	b.t.Fatal("no request was refused")
	return served
}

// wantDiskProblem waits until the status lists the node's disk as that kind, or not at all.
func (b *bench) wantDiskProblem(kind string) {
	b.t.Helper()
	waittest.Until(b.t, "the disk's problem is "+kind, func() bool {
		listed := ""
		for _, p := range b.Status().Problems {
			if strings.HasPrefix(p.Kind, "disk_") && p.Subjects[0] == b.ID() {
				listed += p.Kind
			}
		}
		return listed == kind
	})
}

func TestAFailingWriteIsNamedAndCostsNothing(t *testing.T) {
	b := startWithPlan(t, t.TempDir(), fivePerPeriod)
	b.served(2)
	obstacle := b.dataFile("periods.json.new")
	waittest.Until(t, "a folder has the name of the next file", func() bool {
		_ = os.Remove(obstacle)
		return os.Mkdir(obstacle, 0o700) == nil
	})
	b.wantDiskRefusal("cannot write periods.json because of a disk error", "failing")
	b.wantDiskProblem("disk_failing")
	if latest := b.Status().Unserved; len(latest) == 0 || latest[0].Cause != "disk" {
		t.Errorf("the refusal is not attributed to the disk: %+v", latest)
	}
	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	if got := b.served(10); got != 3 {
		t.Errorf("%d served after 2 of 5, once the disk works", got)
	}
	b.wantDiskProblem("")
}
