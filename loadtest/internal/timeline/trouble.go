package timeline

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"time"
)

// Subject is a page or a JSON-RPC call, as troubles name it.
type Subject struct {
	Target string // It is a path with its query, or a method with its params.
	Route  string // It is the last segment of the path, or the method.
}

// Page is the subject of a GET. A request that refreshes a page has the subject of that page.
func Page(target string) Subject {
	route, _, _ := strings.Cut(target, "?")
	return Subject{Target: strings.TrimSuffix(target, "?sync=true"), Route: path.Base(route)}
}

// Call is the subject of a JSON-RPC call.
func Call(method string, params []byte) Subject {
	target := bytes.NewBufferString(method)
	_ = json.Compact(target, params) // Missing params add nothing.
	return Subject{Target: target.String(), Route: method}
}

// Trouble makes requests fail or take longer if they arrive in [From, To). It concerns one
// target, one route, all pages of one wallet, or everything if it names none of these.
//
// A failure of everything is an outage, which is free. A status of 429 is a limit that no counter
// shows, and is free too. So is 401 for everything, which is a revoked key.
// Other failures are charged by the rules of the plan.
type Trouble struct {
	Target, Route string
	Wallet        string
	From, To      time.Duration
	Status        int  // Zero is no failure. In a batch, only the calls that it concerns get an error.
	Plain         bool // The whole response fails, with text instead of JSON.
	Delay         time.Duration
}

func (t Trouble) String() string {
	return fmt.Sprintf("{%.60q %v..%v status %d plain %v delay %v}", t.Target+t.Route+t.Wallet,
		t.From.Round(time.Millisecond), t.To.Round(time.Millisecond), t.Status, t.Plain, t.Delay)
}

// IsOutage reports whether everything fails.
func (t Trouble) IsOutage() bool { return t.Status >= 500 && t.Target+t.Route+t.Wallet == "" }

// During reports whether the trouble overlaps a span.
func (t Trouble) During(from, to time.Duration) bool { return t.From <= to && from < t.To }

// Concerns reports whether the trouble applies to a subject.
func (t Trouble) Concerns(s Subject) bool {
	return (t.Target == "" || t.Target == s.Target) && (t.Route == "" || t.Route == s.Route) && strings.Contains(s.Target, t.Wallet)
}

// TroubleAt returns the failure and the delay that a subject meets at a moment. An outage wins
// over other failures. Without a failure, its Status is zero.
func (t *Timeline) TroubleAt(at time.Duration, s Subject) (failure Trouble, delay time.Duration) {
	for _, trouble := range t.Troubles {
		if !trouble.During(at, at) || !trouble.Concerns(s) {
			continue
		}
		delay = max(delay, trouble.Delay)
		if trouble.Status != 0 && !failure.IsOutage() {
			failure = trouble
		}
	}
	return failure, delay
}
