package status

import "testing"

func TestRefusedUsersAreNoOutage(t *testing.T) {
	users := []Cause{{Class: ClassRefused, Cause: "per_user", PerSecond: 50}}
	for name, c := range map[string]struct {
		outcomes Outcomes
		want     bool
	}{
		"only the refused user":  {Outcomes{Refused: 50, Causes: users}, false},
		"other users are served": {Outcomes{Served: 2, Refused: 50, Failed: 1, Causes: users}, false},
		"other users fail":       {Outcomes{Served: 1, Refused: 50, Failed: 2, Causes: users}, true},
	} {
		if got := c.outcomes.MostlyUnserved(); got != c.want {
			t.Errorf("%s: mostly unserved is %v, want %v", name, got, c.want)
		}
	}
}
