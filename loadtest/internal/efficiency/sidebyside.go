package efficiency

import (
	"context"

	"apiproxy.internal/loadtest/internal/rig"
)

// sideBySide are testbeds that run at the same time.
type sideBySide []*testbed

func (e *Efficiency) startSideBySide(ctx context.Context, fronts []front) (sideBySide, error) {
	var all sideBySide
	for _, f := range fronts {
		r, err := e.startTestbed(ctx, steadyProvider(0, nil), f)
		if err != nil {
			all.stop()
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

func (s sideBySide) stop() {
	for _, r := range s {
		r.stop()
	}
}

func (s sideBySide) resources() (used []rig.Resources, err error) {
	used = make([]rig.Resources, len(s))
	for i, r := range s {
		used[i], err = r.resources()
		if err != nil {
			return nil, err
		}
	}
	return used, nil
}
