package filesync

import (
	"errors"
	"testing"
	"time"
)

func TestCheck(t *testing.T) {
	edited := Copy{File: "a", Seen: "last"}
	behind := Copy{File: "a", Seen: "a"}
	skipped := Copy{File: "a", Seen: "older"}
	replaced := Copy{File: "a", Seen: "a", Assumed: true}
	current := Copy{File: "last", Seen: "last"}
	for name, c := range map[string]struct {
		all   []Copy // The leader is first.
		cause Cause
		after time.Duration
		want  error
	}{
		"edit at the leader":         {[]Copy{edited, current}, Watch, 0, nil},
		"older file":                 {[]Copy{behind, current}, Command, time.Hour, ErrDiffer},
		"file in between":            {[]Copy{skipped, current}, Watch, time.Hour, ErrDiffer},
		"no memory":                  {[]Copy{replaced, current}, Watch, time.Hour, ErrDiffer},
		"no memory, alone":           {[]Copy{replaced}, Watch, time.Hour, ErrBehind},
		"revert that a follower saw": {[]Copy{behind, edited}, Watch, 0, nil},
		"the last leader is down":    {[]Copy{behind, behind}, Watch, time.Hour, ErrBehind},
		"SIGHUP for a certificate":   {[]Copy{behind, behind}, Signal, time.Hour, ErrBehind},
		"the operator decides":       {[]Copy{behind, behind}, Command, 0, nil},
		"all replaced, just now":     {[]Copy{replaced, replaced}, Watch, 0, ErrBehind},
		"all replaced":               {[]Copy{replaced, replaced}, Watch, announceTime, nil},
		"one replaced, a minute ago": {[]Copy{behind, replaced}, Watch, time.Minute, ErrBehind},
		"one replaced":               {[]Copy{behind, replaced}, Watch, deliveryTime, nil},
	} {
		var a Agreement
		start := time.Unix(1e9, 0)
		_ = a.Check(start, c.cause, "last", c.all[0], c.all[1:])
		got := a.Check(start.Add(c.after), c.cause, "last", c.all[0], c.all[1:])
		if !errors.Is(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
