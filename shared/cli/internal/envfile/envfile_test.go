package envfile

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var readable = map[string]string{
	"K=v":                            "v",
	"\ufeffK=v\r\n":                  "v",
	"# a note\rK=v\r":                "v",
	"\n  export\tK = v  \n":          "v",
	"K\u00a0=\u00a0v\u200b":          "v",
	"K=v # it's a note":              "v",
	"K= # a note":                    "",
	"K=a#b=c$d==":                    "a#b=c$d==",
	`K="a # b" # "note"`:             "a # b",
	`K="a\"b\\c\d"`:                  `a"b\c\d`,
	`K='${a}\'`:                      `${a}\`,
	"K=\"a\r\nL=b\"\r\n":             "a\nL=b",
	"K=old\nK=new":                   "new",
	"# caf\xe9 in Latin-1\nK=v\n#L=": "v",
}

func TestParse(t *testing.T) {
	for text, want := range readable {
		got, skipped, err := parse(text)
		if err != nil || len(skipped) > 0 || !maps.Equal(got, map[string]string{"K": want}) {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestErrorsNameTheLineAndNoValue(t *testing.T) {
	for text, want := range map[string]string{
		"A=1\r\nsecret":         "line 2: write NAME=value",
		"K: secret":             "line 1: write NAME=value",
		"A='1\n2'\nK=\"secret":  "line 3: the closing quote",
		"K=\"secret\nL=\"two\"": "line 1: text follows",
		"K=“secret”":            "line 1: the value has typographic",
		"K=${secret}":           "line 1: variables and commands",
		"K=$secret":             "line 1: variables and commands",
		`K="$(cat secret)"`:     "line 1: variables and commands",
		"K\x00=\x00secret":      "save it as UTF-8",
	} {
		f := Find(t.TempDir())
		write(t, f.Path, text)
		_, err := f.Check(func(string) bool { return true })
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestLinesOfAnApplicationOnlyWarn(t *testing.T) {
	f := Find(t.TempDir())
	for text, want := range map[string]int{
		"URL=https://rpc.example/secret/${K}": 1,
		`NAME="${secret}"`:                    1,
		"secret":                              1,
		`JSON="{"secret": 1}"`:                1,
		"URL: https://secret/${K}":            1,
		"MY_HTTP_PROXY=${secret}":             1,
		"NAME=old\nNAME=${secret}":            1,
		`NAME="secret`:                        1,
		"NAME='secret":                        1,
		"NAME=\"${secret}\nHTTP_PROXY=a\n\"":  1,
		"JSON=\"{\n\"secret\": 1\n}\"":        3,
		strings.Repeat("secret\n", 100):       maxWarnings + 1,
	} {
		write(t, f.Path, "A=1\n"+text+"\nAPIPROXY_BIND_KEYS=true\nK=\"v\"")
		warnings, err := f.Check(func(name string) bool { return name == "K" })
		all := strings.Join(warnings, "\n")
		if err != nil || len(warnings) != want || strings.Contains(all, "secret") {
			t.Errorf("%q: %s, %v", text, all, err)
		}
		got, err := f.Read()
		if !maps.Equal(got, map[string]string{"A": "1", "APIPROXY_BIND_KEYS": "true", "K": "v"}) {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestLinesOfTheProxyAreErrors(t *testing.T) {
	f := Find(t.TempDir())
	for _, name := range []string{"APIPROXY_BIND_KEYS", "HTTPS_PROXY", "http_proxy", "NO_PROXY", "SSL_CERT_FILE", "SSL_CERT_DIR", "K"} {
		for _, form := range []string{"@=${A}", "@", "@: v", "@ v", "@：v", `"@"=v`, "- @=v", "export @", "SET @=v", "$env:@='v'", `@="v`} {
			line := strings.ReplaceAll(form, "@", name)
			write(t, f.Path, "other\n"+line)
			_, err := f.Check(func(name string) bool { return name == "K" })
			if err == nil || !strings.Contains(err.Error(), "line 2: ") {
				t.Errorf("%s: %v", line, err)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range readable {
		f.Add(text)
	}
	settable := regexp.MustCompile(`^[\w.-]+$`)
	f.Fuzz(func(t *testing.T, text string) {
		variables, _, _ := parse(text)
		for name, value := range variables {
			if !settable.MatchString(name) || strings.Contains(value, "\x00") {
				t.Errorf("%q=%q cannot be set", name, value)
			}
		}
	})
}

func TestLoadFollowsEditsAndTheEnvironmentWins(t *testing.T) {
	t.Setenv("REAL", "real")
	t.Setenv("EDITED", "")
	t.Setenv("REMOVED", "")
	f := Find(t.TempDir())
	for _, c := range []struct {
		text, want string
		refused    bool
	}{
		{text: "REAL=file\nEDITED=1\nREMOVED=1", want: "real,1,1"},
		{text: "EDITED=2\nAPIPROXY_LISTEN", want: "real,1,1", refused: true},
		{text: "EDITED=3\nbroken", want: "real,3,"},
	} {
		write(t, f.Path, c.text)
		err := f.Load()
		got := os.ExpandEnv("$REAL,$EDITED,$REMOVED")
		if got != c.want || (err != nil) != c.refused {
			t.Errorf("%q: got %s, %v; want %s", c.text, got, err, c.want)
		}
	}
}

func TestFindPrefersTheFolderOfTheConfiguration(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := t.TempDir()
	for _, path := range []string{".env", filepath.Join(dir, ".env")} {
		write(t, path, "")
		got := Find(dir).Path
		if got != path {
			t.Errorf("got %s, want %s", got, path)
		}
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	err := os.WriteFile(path, []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
}
