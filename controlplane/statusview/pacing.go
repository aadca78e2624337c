package statusview

import (
	"cmp"

	"apiproxy.internal/shared/status"
)

// pacingText says what pacing does for a window that has Pacing.
func (lang *language) pacingText(w status.Window) string {
	if w.Pacing.Insufficient {
		return lang.say("max_age is not enough")
	}
	return lang.say("data is up to %s old so that the %s lasts", lang.plural(w.Pacing.Minutes(), "minute"), lang.say(w.Name))
}

// runningOut has a note if quotas run out early, with the first command that turns pacing on.
func (lang *language) runningOut(doc *status.Document, names []string) []note {
	command := ""
	who := accounts(doc, names, func(a *status.Account) bool {
		if !runsOut(doc.GeneratedAt, a) {
			return false
		}
		for _, w := range a.Windows {
			command = cmp.Or(command, w.PacingCommand)
		}
		return true
	})
	found := lang.appendNote(nil, warn, "Quota runs out early", who)
	if command != "" {
		found[0].Command = command
	}
	return found
}
