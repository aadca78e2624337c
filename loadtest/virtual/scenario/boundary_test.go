package scenario

import (
	"testing"
	"time"
)

// smallMonth is so small that the judge spends the rest of it, and so notices each withheld unit.
var smallMonth = plan{maxWait: 2 * time.Second, windows: []window{period("long", 48, 0)}, calls: []call{fixed(1)}}

// during is a fault from one second to another.
func during(kind faultKind, from, to time.Duration) fault {
	return fault{kind: kind, at: from * time.Second, length: (to - from) * time.Second}
}

// The judge compares the status of the new month with its bill. So it notices old units that are
// spent in the new month, and old use that counts there.
func TestNothingOutlivesTheMonth(t *testing.T) {
	for name, test := range map[string]struct {
		nodes    int
		faults   []fault
		requests []time.Duration // The first node gets four requests at each of these seconds.
	}{
		"units kept by a node that is down at the boundary": {1, []fault{during(restartController, 1, 26), during(restartNode, 3, 22)}, []time.Duration{0, 24}},
		"units kept by a node that is back before it":       {1, []fault{during(restartController, 1, 26), during(restartNode, 3, 10)}, []time.Duration{0, 24}},
		"standby use that the leader has counted":           {1, []fault{during(partition, 1, 6), during(partition, 21, 26)}, []time.Duration{4, 24}},
		"standby use before an outage across the boundary":  {1, []fault{during(partition, 1, 6), during(partition, 18, 26)}, []time.Duration{4, 24}},
		"standby use of a node that is cut off":             {3, []fault{during(partition, 14, 26)}, []time.Duration{17, 23}},
		"standby use without a controller":                  {1, []fault{during(crashController, 14, 26)}, []time.Duration{17, 23}},
		"standby use of a node that stopped":                {1, []fault{during(restartController, 1, 22), during(restartNode, 6, 24)}, []time.Duration{4, 27}},
		"standby use of a node that crashed":                {1, []fault{during(partition, 1, 7), during(crashNode, 6, 24)}, []time.Duration{4, 27}},
		"standby use before two outages":                    {1, []fault{during(restartController, 1, 6), during(crashController, 18, 22)}, []time.Duration{4, 25}},
		"balances of a crashed leader":                      {3, []fault{during(crashController, 18, 22)}, []time.Duration{16, 25}},
		"units that a crash left unaccounted":               {1, []fault{during(crashAll, 2, 3)}, []time.Duration{0, 24}},
		"use under a former name":                           {1, []fault{during(renameProvider, 2, 2)}, []time.Duration{0, 4, 24}},
		"a former name that a new leader finds":             {1, []fault{during(renameProvider, 2, 2), during(restartController, 18, 22)}, []time.Duration{0, 4, 24}},
		"a backup":                                          {1, []fault{during(backUp, 2, 3), during(restoreBackup, 24, 25)}, []time.Duration{0, 22}},
	} {
		t.Run(name, func(t *testing.T) {
			s := scenario{plan: smallMonth, nodes: test.nodes, untilMonthEnd: 20 * time.Second, faults: test.faults}
			s.plan.windows = []window{period("long", 96, 0)} // Each of three standby shares pays for a burst.
			for _, second := range test.requests {
				s.requests = append(s.requests, burst(fixed(1), 1, 4, second*time.Second)...)
			}
			play(t, s, served(len(s.requests)))
		})
	}
}

// The node's standby share has expired by the boundary, so its first report is about the old month.
func TestOutageFromLongBeforeTheBoundary(t *testing.T) {
	play(t, scenario{
		plan: coinGeckoDemo, nodes: 1, untilMonthEnd: 11 * time.Minute,
		requests: burst(coinGeckoDemo.calls[0], 1, 60, 5*time.Second),
		faults:   []fault{during(restartController, 2, 670)},
	}, served(60))
}
