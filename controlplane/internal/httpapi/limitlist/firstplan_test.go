package limitlist

import (
	"fmt"
	"regexp"
	"testing"

	"apiproxy.internal/shared/config"
)

// The error for a provider without a plan ends in a command whose settings give it the window.
func TestProviderWithoutAPlanGetsACommand(t *testing.T) {
	command := regexp.MustCompile(`apiproxy config set 'plans\.([\w-]+)\.windows\.(\w+)=(\{.*\})' providers\.weather\.plan=([\w-]+)$`)
	const document = "providers: {weather: {upstream: 'https://api.test'%s}}\nplans: {%s}"
	for _, other := range []string{"", "weather: {windows: {day: {limit: 5, per: day}}},"} {
		doc, _, err := config.Parse(fmt.Appendf(nil, document, "", other))
		if err != nil {
			t.Fatal(err)
		}
		for window := range newWindows {
			for _, limit := range []config.Units{config.Unit, 50_000 * config.Unit} {
				_, _, err := Change{Provider: "weather", Window: window, To: &WindowLimit{Limit: limit}}.Apply(doc)
				m := command.FindStringSubmatch(fmt.Sprint(err))
				if m == nil {
					t.Fatalf("%s: %v", window, err)
				}
				after, _, err := config.Parse(fmt.Appendf(nil, document, ", plan: "+m[4], fmt.Sprintf("%s %s: {windows: {%s: %s}}", other, m[1], m[2], m[3])))
				if err != nil {
					t.Fatalf("%s: %v", m[0], err)
				}
				w := after.ProviderAccounts("weather")[0].Rules.Windows[window]
				if w.Limit != limit || (limit > config.Unit && w.Kind() == config.ShapeBucket) {
					t.Errorf("%s: %+v", m[0], w)
				}
			}
		}
	}
}
