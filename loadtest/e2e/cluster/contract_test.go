package cluster

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// A Zerion customer has bought 50 a second and 1M a month, and follows the messages of the commands.
func TestMessagesLeadToTheContract(t *testing.T) {
	t.Parallel()
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("RateLimit-Org-Second-Limit", "50")
		w.Header().Set("RateLimit-Org-Month-Limit", "1000000")
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"data":{}}`)
	}))
	t.Cleanup(mock.Close)
	b := start(t, 1, "providers: {zerion: {preset: zerion-developer, upstream: '"+mock.URL+"'}}", ownMocks)
	for _, step := range [][2]string{
		{"providers test zerion --proxy " + b.URL(0), `set zerion/month 1000000\n.*\n.*set zerion/second 50\n.*Check your contract first.*\n  apiproxy limits delete zerion/day\nThe preset zerion-startup fits.*\n.*preset=zerion-startup.*\n$`},
		{"limits set perip 5", `did you mean per_ip\?`},
		{"limits set zerion 50 --burst 100 --wait=30s", `warning: .* only 3 requests per second .*apiproxy limits set zerion/second 50`},
		{"limits", `zerion +50/s +100 .*\nzerion/second +3 requests/1s .*tightest rate\nzerion/day `},
		{"limits set zerion/second 50", `^plans.zerion-developer.windows.second.limit: 3 -> 50\n`},
		{"limits set zerion 1M/month", `apiproxy limits set zerion/month 1M`},
		{"limits set zerion 5000/day", `apiproxy limits set zerion/day 5000`},
		{"limits set zerion/month 1m", `nothing was changed: limit: "1m" is not an amount`},
		{"limits set zerion/month 1M", `warning: .* only 2000 requests per day .*apiproxy limits delete zerion/day`},
		{"limits delete zerion/day --wait=30s", `^plans.zerion-developer.counters:\n  - .*Day-Limit.*(\n.*)+1 of 1 nodes`},
		{"audit", `DELETE .*/zerion/windows/day`},
		{"limits get zerion", `tightest rate\nzerion/second +50 requests/1s .*\nzerion/month +1000000 requests/month .*\n$`},
	} {
		out, _ := b.apiproxy(step[0])
		if !regexp.MustCompile(step[1]).MatchString(out) {
			t.Errorf("%s does not print %s:\n%s", step[0], step[1], out)
		}
	}
	// Within max_wait, the old window would have served 18 of these.
	e2e.Together(40, func(i int) {
		if a, err := b.Try("GET", fmt.Sprint(b.URL(0), "/zerion/v1/chains/?n=", i), ""); err != nil || a.Status != http.StatusOK {
			t.Errorf("%d %s %v", a.Status, a.Body, err)
		}
	})
	b.MustStopController()
	rig.Must(t, b.StartController())
	b.Converged(1)
	if w := b.firstAccount("zerion").Windows; len(w) != 2 || w[0].Limit != 1e6 || w[1].Limit != 50 {
		t.Errorf("after a restart the windows are %+v", w)
	}
}
