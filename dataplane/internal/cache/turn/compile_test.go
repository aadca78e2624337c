package turn_test

import (
	"testing"

	"apiproxy.internal/dataplane/internal/cache/store"
	"apiproxy.internal/dataplane/internal/cache/turn"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/shared/config"
)

func init() {
	turn.Compile = func(tb testing.TB, doc *config.Document) (rules *turn.Rules, _ *store.Store) {
		state := snapshot.NewState(metrics.New(metrics.Info{}), nil,
			func(string) (string, bool) { return "canary-key-1234", true }, func() int64 { return 1 })
		if err := state.Apply(doc, 0, func(s *snapshot.Snapshot) { rules = &s.Plans[0].Rules }); err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(state.Close)
		return rules, state.Cache()
	}
}
