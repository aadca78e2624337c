//go:build prometheus

package monitoring

import (
	"errors"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// Of three machines with a controller and a server of NATS each, one is lost, then another
// one, then both come back. Only "for" of the alerts is shortened.
func TestControllerAlerts(t *testing.T) {
	prometheus := tool(t, "prometheus")
	m, err := rig.StartMachines(t.TempDir(), "../../../deploy", "open-sesame", config.Default(), "")
	if errors.Is(err, rig.ErrNoNetwork) {
		t.Skip("SKIP: ", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Stop(); err != nil {
			t.Error(err)
		}
	})
	begin := time.Now()
	base := startPrometheus(t, prometheus, impatient(t), nil, []string{m.ControlURL(0), m.ControlURL(1), m.ControlURL(2)})
	become := func(what string, controllerLost, noQuorum bool) {
		t.Helper()
		await(t, base, what+": the alerts are not those", func(firing map[string]string) bool {
			return (firing["ControllerLost"] != "") == controllerLost && (firing["NoQuorum"] != "") == noQuorum && firing["ControlPlaneLost"] == ""
		})
		t.Logf("%s: as expected after %.0f s", what, time.Since(begin).Seconds())
	}
	lose := func(i int) { m.Controllers[i].Kill(); m.NATS[i].Kill() }
	become("all are there", false, false)
	lose(0) // which leads, as it was the first one
	become("one of three is lost", true, false)
	lose(1)
	await(t, base, "NoQuorum does not fire", func(firing map[string]string) bool { return firing["NoQuorum"] != "" })
	t.Logf("two of three are lost: NoQuorum after %.0f s", time.Since(begin).Seconds())
	for i := range 2 {
		if err := errors.Join(m.StartNATS(i), m.StartController(i)); err != nil {
			t.Fatal(err)
		}
	}
	become("all are there again", false, false)
}
