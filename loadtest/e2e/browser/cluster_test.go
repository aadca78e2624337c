package browser

import (
	"maps"
	"os"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit"
)

// What an operator does with a real cluster: three nodes are seen, a limit is
// changed and seen applied, a breaker tripped and seen open, a node killed and
// seen gone.
func TestRealCluster(t *testing.T) {
	t.Parallel()
	b := browser(t)
	doc := config.Default()
	f, err := rig.StartFleet(t.TempDir(), token, 3, doc)
	testkit.Must(t, err)
	t.Cleanup(func() {
		if err := f.Stop(); err != nil {
			t.Error(err)
		}
	})
	p, err := b.OpenStatus(f.ControlURL, Screen{})
	testkit.Must(t, err)
	t.Cleanup(func() {
		for _, complaint := range p.Complaints() {
			t.Errorf("the browser complains: %s", complaint)
		}
		p.Close()
	})
	for _, id := range []string{"node-1", "node-2", "node-3"} {
		testkit.Must(t, p.WaitNode(id, "live"))
	}
	nodes, err := p.Nodes()
	testkit.Must(t, err)
	if want := map[string]string{"node-1": "live", "node-2": "live", "node-3": "live"}; !maps.Equal(nodes, want) {
		t.Errorf("the page shows %v, want %v", nodes, want)
	}

	balanced := startBalancer(t, proxyTo(t, f.ControlURL), proxyTo(t, f.NodeURLs[0]))
	tab := openElsewhere(t, balanced)
	testkit.Must(t, tab.WaitNode("node-3", "live"))
	if n := balanced.calls.Load(); n != 0 {
		t.Errorf("through a balancer the page asked a node %d times for the API", n)
	}

	by := Change{Token: token, Author: "kim", Reason: "busier today"}
	// On a loaded machine two seconds may be short: then the form says so, and once
	// more is no change.
	result := ""
	rig.Poll(t.Context(), Patience, 0, func() bool {
		result, err = p.ChangeLimit("zerion", "250", "400", by)
		testkit.Must(t, err)
		return result == "Applied on 3 of 3 nodes, revision 2."
	})
	if result != "Applied on 3 of 3 nodes, revision 2." {
		t.Errorf("the form says %q", result)
	}
	testkit.Must(t, p.WaitLimit("zerion", "of 250/s"))
	testkit.Must(t, p.WaitEvent("revision 2"))

	result, err = p.ChangeBreaker("coingecko", "trip", "10m", by)
	testkit.Must(t, err)
	if result != "Tripped: nothing is sent to it." {
		t.Errorf("the form says %q", result)
	}
	testkit.Must(t, p.WaitBreaker("coingecko", "open"))

	result, err = p.Purge("zerion", "/zerion/v1/", by)
	testkit.Must(t, err)
	if result != "0 cached responses were removed, on 3 of 3 nodes." {
		t.Errorf("the form says %q", result)
	}

	changed, err := p.History("2")
	testkit.Must(t, err)
	if !strings.Contains(changed, "rate_limit.per_provider.zerion.rate: 300 → 250") {
		t.Errorf("revision 2 is said to have changed %q", changed)
	}
	_, err = p.History("1")
	testkit.Must(t, err)
	const dialog = `document.querySelector("#history-dialog")`
	testkit.Must(t, p.Run(dialog+`.querySelector("[data-preview]").click()`))
	testkit.Must(t, p.Wait("the preview", dialog+`.querySelector(".result").innerText.includes("zerion.rate: 250 → 300")`))
	testkit.Must(t, p.Run(dialog+`.querySelector(".primary").click()`))
	testkit.Must(t, p.WaitLimit("zerion", "of 300/s"))
	testkit.Must(t, p.Run(dialog+`.querySelector("[data-do=close]").click()`))

	f.Nodes[1].Kill()
	testkit.Must(t, p.WaitNode("node-2", "gone"))
	testkit.Must(t, p.WaitEvent("connection refused"))
	if file := os.Getenv("APIPROXY_SCREENSHOT"); file != "" {
		picture, err := p.Screenshot()
		testkit.Must(t, err)
		testkit.Must(t, os.WriteFile(file, picture, 0o600))
	}
}
