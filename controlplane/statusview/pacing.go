package statusview

import (
	"apiproxy.internal/shared/status"
)

// pacingText says what pacing does for a window that has Pacing.
func (lang *language) pacingText(w status.Window) string {
	switch {
	case w.Pacing.Unreached != "":
		return lang.say("pacing does not reach much of the traffic; see the setting %s", w.Pacing.Setting)
	case w.Pacing.Insufficient:
		return lang.say("max_age is not enough")
	case w.Pacing.Minutes() == 0:
		return lang.say("pacing has not served older data recently")
	}
	return lang.say("data is up to %s old so that the %s lasts", lang.plural(w.Pacing.Minutes(), "minute"), lang.say(w.Name))
}
