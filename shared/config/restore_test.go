package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestRestoreSendsNoKeyToAnotherVendor(t *testing.T) {
	const file = "providers: {p: {upstream: 'https://%s.example', auth: {type: bearer, value_env: KEY_%[1]s}}}"
	old := parsed(t, fmt.Sprintf(file, "A"))
	got, _, err := parsed(t, fmt.Sprintf(file, "B")).Restored(old)
	if err != nil || !got.Equal(old) {
		t.Error(got, err)
	}
}

func TestRestoreKeepsTokensAndKeys(t *testing.T) {
	const a, b, x = "{name: a, value_env: A}", "{name: b, value_env: B}", "{name: x, value_env: X}"
	caller := func(name, tokens string) string { return "callers: {" + name + ": {tokens: [" + tokens + "]}}" }
	provider := func(settings string) string { return "providers: {g: {preset: coingecko-demo, " + settings + "}}" }
	keys := func(list string) string { return provider("accounts: {default: {keys: [" + list + "]}}") }
	shared := func(list string) string {
		return "accounts: {s: {keys: [" + list + "]}}\n" + provider("accounts: {default: {use: s}}")
	}
	spare := func(account string) string {
		return provider("order: [spare], accounts: {default: {keys: [" + a + "]}, spare: {" + account + "}}")
	}
	const inAuth, otherInAuth = "auth: {value_env: A}", "auth: {value_env: X}"
	const elsewhere, keyInURL = ", upstream: 'https://b.example'", "upstream: 'https://b.example/aB3dE5fG7hI9jK1lM3nO5'"
	socket := func(variable, host string) string {
		return provider("websocket: {upstream: 'wss://" + host + "', auth: {type: query, param: k, value_env: " + variable + "}}")
	}
	for name, row := range map[string]struct{ old, present, want, refused string }{
		"nothing was rotated":           {old: caller("c", a), present: caller("c", a), want: caller("c", a)},
		"a rotated token":               {old: caller("c", a), present: caller("c", x), want: caller("c", x)},
		"a token during its rotation":   {old: caller("c", a), present: caller("c", a+","+x), want: caller("c", a+","+x)},
		"the last token was removed":    {old: caller("c", a), present: "callers: {c: {}}", want: "callers: {c: {}}"},
		"a removed caller":              {old: caller("c", a), present: "callers: {}", want: "callers: {c: {}}"},
		"a renamed caller":              {old: caller("c", a+","+b), present: caller("d", b+","+x), want: caller("c", b+","+x)},
		"an added caller":               {old: "callers: {}", present: caller("c", a), want: "callers: {}"},
		"a rotated key":                 {old: keys(a + "," + b), present: keys(b + "," + x), want: keys(b + "," + x)},
		"a key in auth":                 {old: provider(inAuth), present: provider(otherInAuth), want: provider(otherInAuth)},
		"a key that moved to a list":    {old: provider(inAuth), present: keys(x), want: provider(otherInAuth)},
		"a second key":                  {old: provider(inAuth), present: keys(b + "," + x), want: keys(b + "," + x)},
		"a key that moved to auth":      {old: keys(a), present: provider(otherInAuth), want: keys("{value_env: X}")},
		"a shared account":              {old: shared(a), present: shared(x), want: shared(x)},
		"an account that is shared now": {old: keys(a), present: shared(x), want: keys(x)},
		"a renamed account":             {old: keys(a), present: provider("accounts: {main: {keys: [" + x + "]}}"), want: keys(x)},
		"a removed account":             {old: spare("keys: [" + b + "]"), present: keys(a), want: keys(a)},
		"a removed provider":            {old: keys(a), present: "providers: {}", want: keys(a)},
		"a spare with its own auth": {
			old: spare("auth: {type: bearer, value_env: B}"), present: spare("auth: {type: bearer, value_env: X}"),
			want: spare("auth: {type: bearer}, keys: [{value_env: X}]"),
		},
		"the order of keys": {
			old: keys(a), present: provider("accounts: {default: {order: [x, b], keys: [" + b + "," + x + "]}}"),
			want: provider("accounts: {default: {order: [x, b], keys: [" + x + "," + b + "]}}"),
		},
		"another vendor":               {old: provider(inAuth), present: provider(otherInAuth + elsewhere), refused: "config apply"},
		"a spare at another vendor":    {old: spare("keys: [" + b + "]"), present: spare("keys: [" + x + "]" + elsewhere), want: keys(a)},
		"another path":                 {old: provider(inAuth + elsewhere), present: provider(otherInAuth + ", upstream: 'https://b.example/v2'"), want: provider(otherInAuth + elsewhere)},
		"a key in a URL":               {old: provider(keyInURL), present: provider(inAuth), refused: "seems to contain a key"},
		"a typo in a URL with an id":   {old: provider(keyInURL), present: provider(elsewhere[2:]), want: provider(keyInURL)},
		"a key that is still in a URL": {old: provider(keyInURL), present: provider(keyInURL), want: provider(keyInURL)},
		"the key of sockets":           {old: socket("A", "a.example"), present: socket("X", "a.example"), want: socket("X", "a.example")},
		"sockets at another vendor":    {old: socket("A", "a.example"), present: socket("X", "b.example"), want: socket("A", "a.example")},
		"another way to send the key":  {old: provider(inAuth), present: provider("auth: {type: query, param: k, value_env: X}"), refused: "config apply"},
	} {
		old, present := parsed(t, row.old+"\nproxy: {cache_ttl: 5s}"), parsed(t, row.present)
		present = present.WithCommands(CommandRecord{}.Next(old.JSON(), present.JSON(), true))
		before := string(old.JSON())
		got, warnings, err := present.Restored(old)
		if err != nil || row.refused != "" {
			if row.refused == "" || !strings.Contains(fmt.Sprint(err), row.refused) {
				t.Errorf("%s: error %v, want %q", name, err, row.refused)
			}
			continue
		}
		if want := parsed(t, row.want+"\nproxy: {cache_ttl: 5s}"); !got.Equal(want) || got.PresetOf("g") != old.PresetOf("g") {
			t.Errorf("%s: got %s\nwant %s", name, got.JSON(), want.JSON())
		}
		if (warnings == nil) != (row.want == row.old) || string(old.JSON()) != before {
			t.Errorf("%s: the warnings are %v, or the old revision has changed", name, warnings)
		}
	}
}
