package statusview

import (
	"apiproxy.internal/shared/status"
)

// pacingText says what pacing does for a window that has Pacing.
func (lang *language) pacingText(w status.Window) string {
	if w.Pacing.Insufficient {
		return lang.say("max_age is not enough")
	}
	return lang.say("data is up to %s old so that the %s lasts", lang.plural(w.Pacing.Minutes(), "minute"), lang.say(w.Name))
}
