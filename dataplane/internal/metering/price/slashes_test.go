package price

import (
	"testing"

	"apiproxy.internal/shared/config"
)

func TestRepeatedSlashesChangeNoPrice(t *testing.T) {
	var plan config.Plan
	if err := config.Decode([]byte("windows: {day: {limit: 100, per: day}}\ncosts: [{path: /coins, cost: 5}, {path: /a//b, cost: 7}]"), "plan", &plan); err != nil {
		t.Fatal(err)
	}
	m := Compile(&plan)
	for path, want := range map[string]config.Units{"//coins": 5, "///coins//": 5, "/%2Fcoins": 5, "/a/b": 7, "/a///b": 7, "//": 1, "/co//ins": 1} {
		sent := []byte(path)
		if got, _ := m.Request([]byte("GET"), sent, nil, nil).Price(); got[0] != want*config.Unit || string(sent) != path {
			t.Errorf("%s costs %s and is sent as %s", path, got[0], sent)
		}
	}
}
