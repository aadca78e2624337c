package commands

import (
	"regexp"
	"strings"

	"apiproxy.internal/shared/config"
)

// asRead writes a typed amount as the controller reads it: 12.500 becomes 12.5. A short form
// that is exact, such as 2.5k, stays.
func asRead(word string) string {
	var read struct {
		Amount config.Units `json:"amount"`
	}
	if err := config.Decode(encode(object{"amount": numberOrText(word)}), "", &read); err != nil {
		return word // A newer controller has accepted a spelling that this program does not know.
	}
	amount := float64(read.Amount) / float64(config.Unit)
	if units(amount) == word {
		return word
	}
	return exactUnits(amount)
}

// warnOfDecimalPoint warns of a figure such as 12.500, which a dashboard in German or Spanish
// shows for 12500. The API's responses to single amounts have no such warning.
func (a *app) warnOfDecimalPoint(word string) {
	if regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`).MatchString(word) {
		a.warn("%s is read with a decimal point, as less than a thousand; if thousands are meant, write %s", word, strings.Replace(word, ".", "", 1))
	}
}
