package commands

import "testing"

func TestDecimalFlag(t *testing.T) {
	for text, want := range map[string]decimal{"010": 10, "1_000": 1000, "0x10": 16} {
		var got decimal
		if err := got.Set(text); err != nil || got != want {
			t.Errorf("%s: %d, %v", text, got, err)
		}
	}
}
