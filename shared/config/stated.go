package config

import "maps"

// Statement is a limit that the provider has stated for a window of an account. It is no part of the
// configuration, and holds only while the window has the limit that it had at the time.
type Statement struct{ Limit, Configured Units }

// Caps reports whether the statement lowers a window with that configured limit.
func (s Statement) Caps(configured Units) bool {
	return s.Configured == configured && s.Limit >= Unit && s.Limit < configured
}

// WithStatements is the document with windows that are no larger than the provider has stated. They
// are by Window.Name, and replace those of an earlier call. The document is written and compared
// without them.
func (d *Document) WithStatements(stated map[string]Statement) *Document {
	stated = maps.Clone(stated)
	maps.DeleteFunc(stated, func(_ string, s Statement) bool { return !s.Caps(s.Configured) })
	if maps.Equal(stated, d.stated) {
		return d
	}
	capped := *d
	capped.stated = stated
	return &capped
}

// Configured is the limit of the window before a statement of the provider has lowered it.
func (w *Window) Configured() Units { return w.Limit + w.Capped }

// OverageCommand returns the command that stops the usage probe from capping a window, for an operator who
// has bought more than the provider states. It is empty if no probe reads that window's limit.
func (a *ResolvedAccount) OverageCommand(provider, window string) string {
	if a.Usage == nil || a.Usage.Limit == "" || a.Usage.Window != window {
		return ""
	}
	owner := a.path
	if a.hasUsageOfPlan {
		owner = child("plans", a.Plan)
	}
	// The second command ends a cap that is already in force.
	return "apiproxy config set " + owner + ".usage.limit= --wait && apiproxy accounts resume " + provider + "/" + a.Label
}

// cappedPlan is the plan of an account as its provider has stated it.
func (d *Document) cappedPlan(plan *Plan, account string) *Plan {
	if len(d.stated) == 0 {
		return plan
	}
	capped := *plan
	capped.Windows = maps.Clone(plan.Windows)
	for name, w := range plan.Windows {
		s := d.stated[windowName(account, name)]
		if !s.Caps(w.Limit) {
			continue
		}
		lower := s.Limit / Unit * Unit
		w.Burst = Units(float64(w.Burst)*float64(lower)/float64(w.Limit)) / Unit * Unit // If nothing remains, the window slides.
		w.Limit = lower
		capped.Windows[name] = w
	}
	return &capped
}

func windowName(account, window string) string { return "window/" + account + "/" + window }
