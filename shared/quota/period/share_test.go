package period

import (
	"fmt"
	"math"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/config/calendar"
)

// servedOf is the part of random arrivals, so many on average, that a share of requests serves.
func servedOf(mean float64, share int64) float64 {
	served := 0.0
	for n := 0.0; n < mean+20*math.Sqrt(mean)+20; n++ {
		factorial, _ := math.Lgamma(n + 1)
		served += min(n, float64(share)) * math.Exp(n*math.Log(mean)-mean-factorial)
	}
	return served / mean
}

// The shares of the built-in free plans carry a minute at half their short window's rate, and
// days and months carry twice their even pace for all of hold. A minute at half of Zerion's rate would be 15 % of its
// day, which leaves nothing for the successor of a vanished node.
func TestSharesOfFreePlans(t *testing.T) {
	for plan, perMinute := range map[string]float64{"alchemy-free": 15_000, "coingecko-demo": 50, "zerion-developer": 200, "etherscan-free": 90} {
		doc, _, err := config.Parse(fmt.Appendf(nil, "providers: {p: {prefix: /p/, upstream: 'http://127.0.0.1:1', plan: %s}}", plan))
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range doc.Windows() {
			if w.Kind != config.Period {
				continue
			}
			units, p := perMinute*unit, w.Calendar.Period(time.Unix(1_800_000_000, 0))
			if length := p.End.Sub(p.Begin); length > time.Minute {
				units = max(units, 2*float64(w.Limit)*float64(w.Hold)/float64(length))
				if w.Standby > w.Limit/4 {
					t.Errorf("%s, %s: %s of %s can be forfeited", plan, w.Of, w.Standby, w.Limit)
				}
			}
			for _, nodes := range []int{1, 3, 10} {
				share := StandbyShare(w, nodes)
				if served := servedOf(units/float64(w.Usual)/float64(nodes), share/int64(w.Usual)); served < 0.98 {
					t.Errorf("%s, %s, %d nodes: a share of %s serves %.3f", plan, w.Of, nodes, config.Units(share), served)
				}
			}
		}
	}
}

func TestStandbyShare(t *testing.T) {
	for _, row := range []struct {
		standby, usual config.Units
		nodes          int
		want           int64
	}{
		{100 * unit, unit, 10, 9 * unit},
		{25 * unit, unit, 3, 8 * unit},
		{100 * unit, 26 * unit, 3, 26 * unit},
		{100 * unit, 26 * unit, 4, 0},
		{0, unit, 1, 0},
	} {
		if got := StandbyShare(config.Window{Limit: 100 * unit, Standby: row.standby, Usual: row.usual, Calendar: calendar.Rule{Length: time.Hour}}, row.nodes); got != row.want {
			t.Errorf("%+v: got %d", row, got)
		}
	}
}

func TestStandbySharesOfADayOrLongerAreBounded(t *testing.T) {
	for _, length := range []time.Duration{24 * time.Hour, 7 * 24 * time.Hour, 0} {
		for _, row := range []struct {
			limit config.Units
			nodes int
			want  int64
		}{{2400, 1, 300}, {2400, 3, 100}, {20, 3, 1}, {19, 3, 0}} {
			w := config.Window{Limit: row.limit * unit, Standby: row.limit * unit, Usual: unit, Calendar: calendar.Rule{Length: length}}
			if got := StandbyShare(w, row.nodes); got != row.want*unit {
				t.Errorf("%v, %+v: got %d", length, row, got)
			}
		}
	}
}
