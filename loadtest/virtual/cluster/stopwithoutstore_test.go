package cluster

import (
	"context"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// A controller that stops without its store counts nothing as used that was not sent. The total is
// exact unless a node vanishes too, and then the rest is unaccounted.
func TestStopWithoutStore(t *testing.T) {
	const sent = 400
	for name, row := range map[string]struct {
		meanwhile func(*keyed)
		exact     bool
	}{
		"the nodes stay":    {func(*keyed) {}, true},
		"the nodes restart": {(*keyed).restartNodesInAHurry, true},
		"a node vanishes":   {func(k *keyed) { k.VanishNode(0) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			e2e.Virtual(t, func(t *testing.T) {
				k := startKeyed(t, "1000000", soleKey)
				for i := range sent {
					if r := k.Get(k.URL(i%2) + "/up/x"); r.Status != 200 {
						t.Fatalf("request %d: %d %s", i, r.Status, r.Body)
					}
					time.Sleep(10 * time.Millisecond) // virtual
				}
				k.StoreLink().Cut()
				_ = k.StopController(context.Background()) // It cannot store anything.
				k.StoreLink().Heal()
				row.meanwhile(k)
				k.must(k.StartController())
				time.Sleep(75 * time.Second) // virtual
				w := k.Controller.Status().Providers["up"].Accounts[0].Windows[0]
				if w.Used > sent || w.Used+w.Unaccounted < sent || (row.exact && (w.Used != sent || w.Unaccounted != 0)) {
					t.Errorf("%v used and %v unaccounted after %d requests", w.Used, w.Unaccounted, sent)
				}
			})
		})
	}
}

// restartNodesInAHurry does not let the nodes wait for a leader.
func (k *keyed) restartNodesInAHurry() {
	k.Transport.CloseIdleConnections()
	for i, n := range k.Nodes {
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		_ = n.Stop(ctx)
		cancel()
		k.must(k.RestartNode(i))
	}
}
