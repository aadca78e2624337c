package commands

import (
	"strconv"

	"apiproxy.internal/controlplane/client"
)

// drawPacing says what pacing does for each window, or how to turn it on for one that will run out.
func drawPacing(t *table, accounts []client.Account) {
	for _, a := range accounts {
		name := a.Provider + "/" + a.Name
		for _, w := range a.Windows {
			switch {
			case w.PacingCommand != "":
				t.line("%s: the %s will not last. To make it last with older data: %s", name, w.Name, w.PacingCommand)
			case w.Pacing == nil:
			case w.Pacing.Unreached != "":
				t.line("%s: the %s will not last, because pacing does not reach much of the traffic (%s). See the setting %s.", name, w.Name, w.Pacing.Unreached, w.Pacing.Setting)
			case w.Pacing.Insufficient:
				t.line("%s: max_age is not enough for the %s to last. Raise stretch_ttl.max_age, or add quota.", name, w.Name)
			case w.Pacing.Minutes() == 0:
				t.line("%s: pacing has not served older data recently.", name)
			default:
				t.line("%s: data is up to %s old so that the %s lasts.", name, minuteWords(w.Pacing.Minutes()), w.Name)
			}
		}
	}
}

func minuteWords(n int) string {
	if n == 1 {
		return "1 minute"
	}
	return strconv.Itoa(n) + " minutes"
}
