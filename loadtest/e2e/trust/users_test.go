package trust

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/waittest"
)

const userLimits = `
providers:
  keyed: {per_user: {rate: 1/d, burst: 1}}
  second: {per_user: {rate: 1/d, burst: 1}, request_fields: {pass: [X-Forwarded-User]}}
`

// asUser sends a request to the first node for an end user.
func (l *lab) asUser(id, path string) (status int) {
	r, err := http.NewRequestWithContext(l.t.Context(), http.MethodGet, l.Nodes[0].URL()+path, http.NoBody)
	rig.Must(l.t, err)
	r.Header.Set("X-Proxy-Token", l.tokenOf(caller))
	r.Header.Set("X-Forwarded-User", id)
	status, _ = l.do(r)
	return status
}

func TestUserIDs(t *testing.T) {
	e2e.Slow(t)
	l := startLab(t, 1, true)
	l.call(http.MethodPatch, "/api/v1/config", userLimits)
	const notText = `","forged":"\`
	refused, passed := "refused"+rand.Text(), "passed"+rand.Text()
	waittest.Until(l.t, "a refusal", func() bool { return l.asUser(refused+notText, "/keyed/data") == http.StatusTooManyRequests })
	l.asUser(passed, "/second/data")
	waittest.Until(l.t, "the refusal in the status", func() bool {
		return strings.Contains(l.call(http.MethodGet, "/status", ""), `"cause":"per_user"`)
	})
	waittest.Until(l.t, "the refusal's trace", func() bool { return strings.Contains(l.seen[atCollector].String(), "per_user") })
	for _, path := range []string{"/metrics", "/api/v1/limits"} {
		l.call(http.MethodGet, path, "")
	}
	if l.statusOf(caller, "http://"+l.adminPort, "GET /metrics") != http.StatusOK {
		t.Error("the node's metrics were not read")
	}
	rig.Must(l.t, l.Stop())
	l.recordFiles()

	for place, log := range l.seen {
		text := withDecoded(log.String())
		for _, row := range []struct{ id, destination string }{{refused, inFiles}, {passed, atProvider}} {
			if found := strings.Contains(text, row.id); found != (place == row.destination) {
				t.Errorf("%s has the id %s: %v", place, row.id, found)
			}
		}
	}
	if strings.Contains(l.seen[atChat].String(), "end user") {
		t.Error("a refused user was posted to the chat")
	}
	for line := range strings.Lines(l.seen[inFiles].String()) {
		if !strings.Contains(line, refused) {
			continue
		}
		var entry struct{ User, Limit string }
		err := json.Unmarshal([]byte(line), &entry)
		if err != nil || entry.User != refused+notText || entry.Limit != "per_user" {
			t.Errorf("the id is not the text of a refusal in the access log: %s", line)
		}
	}
}
