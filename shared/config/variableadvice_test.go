package config

import (
	"strings"
	"testing"
)

func TestAdviceOnVariablesCanBeFollowed(t *testing.T) {
	parse := func(rate string) error {
		text := "providers: {api: {upstream: 'https://api.example.org'}}\nrate_limit: {per_ip: {rate: " + rate + ", burst: 9}}\n"
		_, _, err := ParseFile([]byte(text), func(string) (string, bool) { return "5", true })
		return err
	}
	for _, rate := range []string{`${RATE}`, `$RATE`, `"{{ RATE }}"`} {
		err := parse(rate)
		if err == nil || !strings.Contains(err.Error(), `"${NAME}"`) {
			t.Errorf("%s: %v", rate, err)
		}
	}
	err := parse(`"${RATE}"`)
	if err != nil {
		t.Error(err)
	}
}
