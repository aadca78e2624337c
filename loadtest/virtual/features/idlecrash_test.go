package features

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestIdleCrashesDoNotAddUp(t *testing.T) {
	const presets = "providers: {coingecko: {preset: coingecko-demo}, zerion: {preset: zerion-demo}, alchemy: {preset: alchemy-free}}"
	for name, options := range map[string][]func(*cluster.Options){"standalone": nil, "one process": {e2e.Controlled}} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			c := e2e.Start(t, 1, presets, options...)
			var first string
			for crash := range 8 {
				time.Sleep(3 * time.Second) // virtual
				crashAndRestart(t, c)
				time.Sleep(20 * time.Second) // virtual
				if crash == 0 {
					first = lostUnits(c)
				}
			}
			if last := lostUnits(c); last != first {
				t.Errorf("one crash has lost %s, and eight have lost %s", first, last)
			}
			if got := c.Client.Get(c.URL(0) + "/coingecko/api/v3/ping"); got.Status != 200 {
				t.Errorf("the first request gets %d: %s", got.Status, got.Body)
			}
		})
	}
}

func crashAndRestart(t *testing.T, c *e2e.Cluster) {
	var err error
	c.CrashNode(0)
	if c.Controller != nil {
		c.CrashController()
		err = c.StartController()
	}
	rig.Must(t, errors.Join(err, c.RestartNode(0)))
}

// lostUnits lists what is used or unaccounted of each provider's periods.
func lostUnits(c *e2e.Cluster) string {
	doc := c.Nodes[0].Status()
	if c.Controller != nil {
		doc = c.Controller.Status()
	}
	lost := map[string]float64{}
	for name, p := range doc.Providers {
		for _, w := range p.Accounts[0].Windows {
			if w.Name == "day" || w.Name == "month" {
				lost[name] = w.Used + w.Unaccounted
			}
		}
	}
	return fmt.Sprint(lost)
}
