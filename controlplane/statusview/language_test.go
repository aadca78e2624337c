package statusview

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"html"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func TestLanguageFor(t *testing.T) {
	for accept, want := range map[string]*language{
		"": english, "*": english, "de": english, "zh": chinese, "zh-CN,zh;q=0.9,en;q=0.8": chinese, "en-US,en;q=0.9,zh-CN;q=0.8": english,
		"de-DE, ZH-Hans-CN;q=0.5, en;q=0.3": chinese, "zhx,en": english, ",;,": english, "zh;q=0.9": chinese,
	} {
		if got := languageFor(accept); got != want {
			t.Errorf("%q: %s, want %s", accept, got.Tag, want.Tag)
		}
	}
}

// used are all texts that the page, its script and its program say.
func used(t *testing.T) map[string]bool {
	t.Helper()
	texts := map[string]bool{}
	for file, pattern := range map[string]*regexp.Regexp{"page.html": regexp.MustCompile(`\{\{t "([^"]*)"`), "assets/status.js": inScript} {
		content, err := files.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range pattern.FindAllSubmatch(content, -1) {
			texts[string(m[1])] = true
		}
	}
	// In the program a text is any literal that has a translation, or is given to say.
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	shared, _ := filepath.Glob("../internal/glance/*.go")
	for _, name := range append(names, shared...) {
		if name == "chinese.go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if text, err := strconv.Unquote(n.Value); err == nil && chineseTexts[text] != "" {
					texts[text] = true
				}
			case *ast.CallExpr:
				f, isMethod := n.Fun.(*ast.SelectorExpr)
				if !isMethod || len(n.Args) == 0 {
					return true
				}
				last, isText := n.Args[len(n.Args)-1].(*ast.BasicLit)
				first, begins := n.Args[0].(*ast.BasicLit)
				switch {
				case f.Sel.Name == "plural" && isText:
					texts["%s "+strings.Trim(last.Value, `"`)+"s"] = true
				case strings.EqualFold(f.Sel.Name, "say") && begins:
					text, _ := strconv.Unquote(first.Value)
					texts[text] = true
				}
			}
			return true
		})
	}
	return texts
}

// said are the words that the page takes from elsewhere.
func said() (list []string) {
	states := []string{
		"open", "closed", "half_open", status.Live, status.Suspect, status.Gone, nodeLeft, status.Draining,
		glance.ModeWords[status.Leased], glance.ModeWords[status.Holding], glance.ModeWords[status.ClosedMode], status.Standalone,
		status.AccountPaused, status.AccountThrottled, status.AccountUnaccounted, status.AccountSpent, status.AccountNoKey, status.KeyMissing, status.KeyDisabled, status.KeyRejected, status.KeyNoneUsable, status.KeyUntried, "ok", "missing",
	}
	causes := []string{
		wire.CauseFailures, wire.CauseTimeout, wire.CauseProbeFailed, wire.CauseProbesOK, wire.CauseClosedAlone,
		wire.CauseTrip, wire.CauseReset, wire.CauseAuto, wire.CauseHoldEnded,
	}
	for _, s := range append(states, causes...) {
		list = append(list, words(s))
	}
	for _, k := range events.Kinds {
		list = append(list, english.eventKind(k.Name))
		for _, field := range k.Fields() {
			if !slices.Contains(append([]string{"time", "from", "to", "used", "refused"}, plainFields...), field) {
				list = append(list, words(field))
			}
		}
	}
	for _, s := range []status.Store{{State: status.StoreAgrees}, {State: status.StoreBehind, Behind: 1}, {State: status.StoreAway}, {State: status.StoreUnknown}} {
		list = append(list, s.Text())
	}
	list = append(list, status.KeyNotPermitted)
	list = append(list, presetHint(400, "coingecko-basic"))
	list = append(list, status.ProblemTexts()...)
	for _, cause := range status.Causes() {
		list = append(list, status.Describe(cause).Text, status.Describe(cause).Remedy)
	}
	return append(list, "month", "week", "day", "hour", "minute", "throughput") // windows of plans
}

// Every text is there in both languages, with the same values, and no translation is left over.
func TestEveryTextHasATranslation(t *testing.T) {
	texts := used(t)
	for _, text := range said() {
		texts[text] = true
	}
	for text := range texts {
		if chineseTexts[text] == "" {
			t.Errorf("chinese.go lacks %q", text)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(chineseTexts)) {
		if !texts[text] {
			t.Errorf("nothing says %q any more; remove it from chinese.go", text)
		}
		value := regexp.MustCompile(`%(\[\d\])?s`)
		if translated := chineseTexts[text]; len(value.FindAllString(text, -1)) != len(value.FindAllString(translated, -1)) {
			t.Errorf("%q has other values than %q", translated, text)
		}
	}
}

// What the Chinese page shows in Latin letters is a name, a unit or what somebody wrote.
func TestNothingIsLeftInEnglish(t *testing.T) {
	page := troubled()
	given, err := json.Marshal(page)
	if err != nil {
		t.Fatal(err)
	}
	names := string(given) + " API Proxy UTC JSON JavaScript English admin per_ip global burst MiB KiB status?format=json NATS Compose X-Proxy-Request-ID "
	for _, e := range page.Events {
		names += string(e.Data)
	}
	page.Languages = "zh"
	word := regexp.MustCompile(`[A-Za-z]{3,}`)
	withoutCommands := regexp.MustCompile(`<code>[^<]*</code>|apiproxy (run|reload)|make apply|\.env`).ReplaceAllString(render(t, page), "")
	for _, m := range regexp.MustCompile(`>([^<>]+)<|(?:title|aria-label|placeholder|data-label)="([^"]*)"`).FindAllStringSubmatch(withoutCommands, -1) {
		for _, w := range word.FindAllString(html.UnescapeString(m[1]+m[2]), -1) {
			if !strings.Contains(names, w) {
				t.Errorf("%q in %q", w, m[1]+m[2])
			}
		}
	}
	// In the script a text has a space or begins with a capital letter.
	script, err := files.ReadFile("assets/status.js")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(\bt\()?"([A-Z][a-z]+ ?[^"]*|[a-z]+ [^"]*)"`).FindAllStringSubmatch(string(script), -1) {
		if m[1] == "" && !slices.Contains([]string{"use strict", "Bearer ", "Content-Type", "If-Match"}, m[2]) {
			t.Errorf("the script says %q in English only", m[2])
		}
	}
}

func TestChineseNumbers(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{chinese.perSecond(1234.5), "1,234.5/秒"},
		{chinese.perSecond(0.001), "< 0.01/秒"},
		{chinese.perSecond(1e12), "> 1,000,000,000,000/秒"},
		{chinese.limitRate(5.0 / 60), "5/分钟"},
		{chinese.ago(at, at.Add(-5*time.Minute)), "5 分钟前"},
		{chinese.in(at, at.Add(12*time.Second)), "12 秒后"},
		{chinese.in(at, at), "现在"},
		{chinese.plural(1, "node"), "1 个节点"},
		{chinese.millis(1210), "1.2 s"}, // as engineers write latencies
		{chinese.when(at, at.Add(9*24*time.Hour)), "11 日"},
		{chinese.when(at, at.Add(time.Hour)), "04:04"},
	} {
		if plain(c.got) != c.want {
			t.Errorf("got %q, want %q", plain(c.got), c.want)
		}
	}
}
