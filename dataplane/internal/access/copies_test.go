package access

import (
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// The elements of a batch are checked one at a time, so only the largest needs room.
func TestCopiesOfABatchDoNotAddUp(t *testing.T) {
	const budget = 8 << 20
	element := `{"system":"` + strings.Repeat("a", 60_000) + `"}`
	for name, row := range map[string]struct {
		path, body string
		want       *Denial
	}{
		"a list":          {"/v1/messages", "[" + strings.Repeat(element+",", 50) + "{}]", nil},
		"a message batch": {"/v1/messages/batches", `{"requests":[` + strings.Repeat(`{"params":`+element+`},`, 50) + `{"params":{}}]}`, nil},
		"one large value": {"/v1/messages", `{"system":"` + strings.Repeat("a", 50*60_000) + `"}`, NoMemory},
	} {
		memory := &memlimit.Memory{}
		memory.SetGauge(memlimit.Gauge{
			Budget: func() int64 { return budget }, Clock: func() int64 { return 0 }, Read: func() (int64, bool) { return 0, false },
		})
		p := policyOf(t, `deny: {api: [{request_json: {at: system, matches: secret*}}]}`, "")
		pending, denial := p.Check(&metering.Request{Method: []byte("POST"), Path: []byte(row.path)}, Body)
		if pending == nil {
			t.Fatalf("%s: the body is not checked: %v", name, denial)
		}
		if got := pending.Body([]byte(row.body), nil, memory); got != row.want || memory.Claimed() != 0 {
			t.Errorf("%s: got %v, and %d bytes stay claimed", name, got, memory.Claimed())
		}
	}
}
