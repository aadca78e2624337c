package process

import (
	"fmt"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// workers is how many requests of a load may be under way.
const workers = 16

// load is a stream of requests at a constant rate.
type load struct{ *rig.Traffic }

// load sends GETs of path until stopped. Those that fall due while the node is
// slow are sent late.
func (p *program) load(perSecond int, path string) load {
	l := rig.Load{Schedule: rig.Rate(perSecond), MaxOpen: workers, Send: func(rig.Request) rig.Response {
		status, body, err := p.get(path)
		return rig.Response{Status: status, Body: body, Err: err}
	}}.Start(p.T.Context())
	p.T.Cleanup(func() { l.Stop() }) // of a test that failed
	return load{l}
}

// after lets a load go on for n more answers.
func (l load) after(t *testing.T, n int) {
	t.Helper()
	n += l.Completed()
	e2e.Eventually(t, fmt.Sprintf("%d answers", n), func() bool { return l.Completed() >= n }, nil)
}
