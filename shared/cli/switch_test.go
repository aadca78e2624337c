package cli

import (
	"flag"
	"strings"
	"testing"
)

func TestSwitchTellsGivenFromDefault(t *testing.T) {
	for _, c := range []struct {
		args, variable string
		on, off, fails bool
	}{
		{},
		{args: "--link", on: true},
		{args: "--link=false", off: true},
		{args: "--link=false", variable: "true", off: true},
		{variable: "true", on: true},
		{variable: "false", off: true},
		{variable: "s3cret", fails: true},
	} {
		var on, off bool
		fs := flag.NewFlagSet("test", flag.ContinueOnError)
		Switch(fs, "link", "", &on, &off)
		err := Parse(fs, strings.Fields(c.args), func(string) (string, bool) { return c.variable, true })
		if on != c.on || off != c.off || (err != nil) != c.fails || (err != nil && strings.Contains(err.Error(), "s3cret")) {
			t.Errorf("%+v: on %t, off %t, %v", c, on, off, err)
		}
	}
}
