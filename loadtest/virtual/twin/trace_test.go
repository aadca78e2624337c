package twin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// printTrace prints both runs in the order of time.
func printTrace(directAttempts [][]*attempt, proxied *run) {
	type event struct {
		at   time.Duration
		text string
	}
	var events []event
	add := func(at time.Duration, format string, args ...any) {
		events = append(events, event{at, fmt.Sprintf(format, args...)})
	}
	for _, a := range slices.Concat(directAttempts...) {
		add(a.sent, "direct  %v", a)
	}
	for i, op := range proxied.operations {
		for _, a := range proxied.attempts[i] {
			add(a.sent, "proxied %v stamp %v %v", a, a.parts[0].stamp, op)
		}
	}
	for _, c := range proxied.charges {
		add(c.At, " charge #%s %v: %d, billed %d, throttled %d, room %v", c.ID, c.At.Round(ms), c.Status, c.Billed, c.Throttled, c.Room)
	}
	previous := ""
	for _, s := range proxied.snapshots {
		if kinds := s.kinds(); kinds != previous {
			add(s.at, " status %v %s", s.at.Round(ms), kinds)
			previous = kinds
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	for _, e := range events {
		fmt.Println(e.text)
	}
}

func (a *attempt) String() string {
	served := 0
	for _, o := range a.parts {
		if o.served {
			served++
		}
	}
	cache := strings.TrimPrefix(a.header.Get("Cache-Status"), "api-proxy; ")
	return fmt.Sprintf("#%s node %d %v +%v: %d, %d of %d, room %v [%s] %s %.150s",
		a.id, a.node+1, a.sent.Round(ms), (a.end - a.sent).Round(ms), a.status, served, len(a.parts), a.room, cache, a.cause, a.detail)
}

func (s snapshot) kinds() string {
	var kinds []string
	for _, p := range s.problems {
		kinds = append(kinds, p.Kind+":"+p.Level)
	}
	return fmt.Sprint(kinds)
}
