package document

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestLostPlanWarns(t *testing.T) {
	const (
		free    = "p: {preset: alchemy-free}"
		none    = "p: {preset: alchemy}"
		account = "p: {preset: alchemy, accounts: {a: {plan: alchemy-free, keys: [{value_env: A}]}}}"
	)
	read := func(providers string) *config.Document {
		doc, _, err := config.Parse([]byte("providers: {" + providers + "}"))
		if err != nil {
			t.Fatal(err)
		}
		return doc
	}
	for _, row := range []struct {
		before, after string
		warns         bool
	}{
		{free, none, true},
		{account, none, true},
		{none, free, false},
		{none, none, false},
		{free, account, false},
		{free, "p: {preset: alchemy-payg}", false},
		{free, "other: {preset: zerion}", false},
	} {
		warnings, err := Admit(read(row.before), read(row.after), nil)
		if err != nil || strings.Contains(fmt.Sprint(warnings), "no longer enforced") != row.warns {
			t.Errorf("%s to %s: %v, %v", row.before, row.after, warnings, err)
		}
	}
}
