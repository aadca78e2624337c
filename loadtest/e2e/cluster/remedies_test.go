package cluster

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
)

// generousSettings are above the defaults, so a command with a fixed or an omitted value would lower them.
const generousSettings = `
rate_limit:
  global: {rate: 10/m, burst: 10}
  per_ip: {rate: 10/m, burst: 10}
  per_provider: {zerion: {rate: 10/m, burst: 10}}
plans: {own: {unit: credits, windows: {month: {limit: 100, per: month}, second: {limit: 3, per: 1s, shape: bucket}}}}
providers:
  zerion: {preset: zerion, plan: own, max_concurrent: 4, max_wait: 60s, per_user: {rate: 10/m, burst: 10}}
  coingecko: {preset: coingecko-basic}
callers:
  job:
    tokens: [{sha256: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}]
    budgets: {zerion: {month: {limit: 10, per: month}}}
`

// higherValues fills in the placeholders as an operator would.
var higherValues = strings.NewReplacer("apiproxy ", "", "RATE", "20/m", "--burst N", "--burst 20", "TIME", "90s",
	"NUMBER", "8", "WINDOW", "month", "UNITS", "20", "NAME", "new")

// follow runs an offered command, and returns its output.
func (b *bench) follow(command string) string {
	b.T.Helper()
	var printed strings.Builder
	for line := range strings.SplitSeq(higherValues.Replace(command), " && ") {
		out, err := b.apiproxy(strings.Replace(line, "--wait", "--wait=30s", 1))
		if err != nil {
			b.T.Errorf("%s: %v\n%s", line, err, out)
		}
		printed.WriteString(out)
	}
	return printed.String()
}

func TestRemediesChangeSettingsInTheirDirection(t *testing.T) {
	e2e.Slow(t)
	b := start(t, 1, generousSettings)
	const raised = `burst: 10 -> 20\n.*rate: 10/m -> 20/m`
	byCause := map[string]string{
		"global": raised, "per_ip": raised, "per_provider": raised, "per_user": `^(warning.*\n)*.*per_user.rate: 10/m -> 20/m\nNothing`,
		"max_concurrent": `max_wait: 1m -> (90s|1m30s)`, "plan_rate": `max_wait: 1m -> (90s|1m30s)`,
		"budget": `limit: 10 -> 20`, "unpriced": `allow_unpriced: .* -> true`, "unknown_caller": `callers.new`,
	}
	doc, _, err := config.Parse([]byte(generousSettings))
	rig.Must(t, err)
	month := doc.ProviderAccounts("zerion")[0].Windows[0]
	slowCache := status.Document{Nodes: []status.Node{{SharedCacheDelayMS: 100}}}
	changes := map[string]string{
		status.NewAdvice("rate_limit", "zerion").Command:   raised,
		status.NewAdvice("waits_at_cap", "zerion").Command: `max_concurrent: 4 -> 8`,
		status.RaiseCommand("own", month, 200*config.Unit): `limit: 100 -> 200`,
		status.PacingCommand(doc, "zerion", month):         `auto.*true`,
		slowCache.FindProblems()[0].Command:                `shared_cache_wait: .* -> 700ms`,
	}
	changesNoSetting := regexp.MustCompile(`^$|^apiproxy (explain|providers (test|list)|callers enable|\w+$)`)
	for _, cause := range status.Causes() {
		command := status.Describe(cause).CommandFor("zerion", "job")
		if want, known := byCause[cause]; known {
			changes[command] = want
		} else if !changesNoSetting.MatchString(command) {
			t.Errorf("the command for %s has no expected change", cause)
		}
	}
	for command, want := range changes {
		if out := b.follow(command + " --dry-run"); !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s does not print %s:\n%s", command, want, out)
		}
	}
	if out := b.follow(doc.ProviderAccounts("coingecko")[0].OverageCommand("coingecko", "month")); !regexp.MustCompile(`usage.limit: .+ -> (""|\(absent\))`).MatchString(out) {
		t.Errorf("the probe still lowers the limit:\n%s", out)
	}
}

func TestRemediesEndTheirProblem(t *testing.T) {
	e2e.Slow(t)
	b := start(t, 1, generousSettings, relays)
	account := b.firstAccount("zerion")
	for _, c := range []struct{ cause, kind string }{
		{"breaker trip zerion", "breaker_held_open"},
		{"keys disable zerion/default/" + account.Keys[0].Name, "key_disabled"},
		{"accounts used zerion/default month 100", "quota_spent"},
		{"nodes drain node-1", "node_draining"},
	} {
		b.follow(c.cause)
		b.remedy(c.kind)
	}
	b.Cut() // The goodbye is lost, as in a crash.
	b.AbortNode(0)
	b.remedy("node_gone")
}

// remedy waits for a problem, runs its command, and waits for its end.
func (b *bench) remedy(kind string) {
	b.T.Helper()
	var command string
	isListed := func() bool {
		doc := b.Controller.Status()
		return slices.ContainsFunc(doc.FindProblems(), func(p status.Problem) bool {
			command = p.Command
			return p.Kind == kind
		})
	}
	waittest.Until(b.T, kind+" is listed", isListed)
	b.follow(command)
	waittest.Until(b.T, kind+" has ended", func() bool { return !isListed() })
}

func TestRemediesAdoptAPlanAndEnableACaller(t *testing.T) {
	e2e.Slow(t)
	oldPlans, err := os.ReadFile("../../../shared/config/testdata/plans-8555a26.yaml")
	rig.Must(t, err)
	b := start(t, 1, string(oldPlans)+"\ncallers: {job: {addresses: [127.0.0.1/32]}}")
	b.remedy("plan_outdated")

	isServed := func() bool { return b.Get(b.URL(0)+"/coingecko/api/v3/ping").Status == http.StatusOK }
	b.follow("callers disable job")
	waittest.Until(t, "the caller is refused", func() bool { return !isServed() })
	b.follow(status.Describe("caller_disabled").CommandFor("coingecko", "job"))
	waittest.Until(t, "the caller is served", isServed)
}

func TestLimitMessagesNameTheRightForm(t *testing.T) {
	e2e.Slow(t)
	b := start(t, 1, generousSettings)
	for _, step := range [][2]string{
		{"limits", "credits of each end user"},
		{"limits set zerion/concurrency 4", "did you mean zerion/max_concurrent?"},
		{"limits set zerion/max_concurrent 0", "limits delete zerion/max_concurrent for no limit"},
		{"limits set zerion/second 5", "apiproxy limits set zerion 5 --burst 10"},
		{"limits delete per_ip", "warning: rate_limit.per_ip: no rate limit is set"},
		{"limits delete global", "warning: rate_limit.global: no rate limit is set"},
		{"limits set zerion/per_user 1/h --burst 1 --wait=30s", "1 of 1 nodes"},
	} {
		if out, _ := b.apiproxy(step[0]); !strings.Contains(out, step[1]) {
			t.Errorf("%s does not print %s:\n%s", step[0], step[1], out)
		}
	}
	a, _ := b.Try("PUT", b.ControlURL()+"/api/v1/limits/zerion", `{"rate":5}`, "Authorization", "Bearer "+clustertest.Token)
	if !strings.Contains(a.Body, "/limits/per_provider/PROVIDER") {
		t.Errorf("the API does not name the path: %s", a.Body)
	}
	for _, query := range []string{"a", "b"} {
		a, _ = b.Try("GET", b.URL(0)+"/zerion/v1/chains/?"+query, "", "X-Forwarded-User", "ann")
	}
	if !strings.Contains(a.Body, "it counts credits") {
		t.Errorf("the refusal does not name the unit: %.300s", a.Body)
	}
}
