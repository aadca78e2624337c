package twin

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/timeline"
)

// A setting that makes the proxy worse than the manual says must cause a finding, and the same
// traffic without the setting must not.
func TestJudgeFindsBadSettings(t *testing.T) {
	samePage := func(int) operation { return wallet(0, "portfolio") }
	newPages := func(n int) operation { return wallet(n, "portfolio") }
	outage := []timeline.Trouble{{From: 20 * time.Second, To: 30 * time.Second, Status: 503}}
	longOutage := []timeline.Trouble{{From: 50 * time.Second, To: 100 * time.Second, Status: 503}}
	for _, c := range []struct {
		finding, setting string
		request          func(n int) operation
		every            time.Duration
		troubles         []timeline.Trouble
	}{
		{"lost/503-circuit_breaker", "    circuit_breaker: {failure_threshold: 1, timeout: 30s}", newPages, 3 * time.Second, outage},
		{"lost/429-rate_limit", oneRequestPer("20s"), newPages, 3 * time.Second, nil},
		{"fewer", oneRequestPer("20s"), newPages, 3 * time.Second, nil},
		{"slower/calm", oneRequestPer("10500ms"), newPages, 10 * time.Second, nil},
		{"old/hit", "    cache_ttl: 10m", samePage, 7 * time.Second, nil},
		{"promise/no-copy-stands-in", "    cache_ttl: 1s", samePage, 3 * time.Second, longOutage},
	} {
		t.Run(c.finding, func(t *testing.T) {
			s := &scenario{plan: zerion, latency: 100 * ms, length: 2 * time.Minute, troubles: c.troubles}
			s.addEvery(c.every, c.request)
			found := func() bool {
				return slices.ContainsFunc(play(t, s, standalone, false), func(f finding) bool { return f.name == c.finding })
			}
			if found() {
				t.Error("it is found with the preset alone")
			}
			s.setting = c.setting
			if !found() {
				t.Errorf("it is not found with %s", c.setting)
			}
		})
	}
}

// addEvery fills an empty scenario with requests at a fixed interval.
func (s *scenario) addEvery(interval time.Duration, request func(n int) operation) {
	for n := range int(s.length / interval) {
		op := request(n)
		op.id, op.at, op.sdk = n, time.Duration(n)*interval, sdks[0]
		s.operations = append(s.operations, &op)
	}
}

// The day is spent near the end of the run. That must not excuse the earlier refusals of a short window.
func TestSpentDayExcusesNothingEarlier(t *testing.T) {
	s := &scenario{plan: zerion, latency: 100 * ms, length: 3 * time.Minute, left: 7, setting: oneRequestPer("20s")}
	s.addEvery(3*time.Second, func(n int) operation { return wallet(n, "portfolio") })
	if !slices.ContainsFunc(play(t, s, standalone, false), func(f finding) bool { return f.name == "lost/429-rate_limit" }) {
		t.Error("no request counts as lost")
	}
}

func oneRequestPer(length string) string {
	return "plans: {zerion-developer: {unit: units, windows: {second: {limit: 1, per: " + length + "}, day: {limit: 2000, per: day}}}}"
}
