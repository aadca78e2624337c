package commands

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/status"
)

func (a *app) statusCommand() *cobra.Command {
	var watch time.Duration
	cmd := &cobra.Command{
		Use: "status", Short: "Show the whole cluster: limits, providers, nodes", Args: words(0, 0),
		Example: "  apiproxy status --watch\n  apiproxy status -o json | jq .providers.zerion",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			if watch <= 0 {
				return a.showStatus(cmd.Context(), c)
			}
			return a.watch(cmd.Context(), c, watch)
		},
	}
	cmd.Flags().Var((*duration)(&watch), "watch", "refresh every second or every `TIME`, until Ctrl-C")
	cmd.Flags().Lookup("watch").NoOptDefVal = "1s"
	return cmd
}

func (a *app) showStatus(ctx context.Context, c *client.Client) error {
	answer, err := c.Status(ctx)
	if err != nil {
		return err
	}
	return a.show(answer.Text, func(t *table) { drawStatus(t, &answer.Value) })
}

const (
	clearScreen = "\x1b[H\x1b[2J"
	clearLine   = "\x1b[K"
	clearBelow  = "\x1b[J"
	home        = "\x1b[H"
)

// watch shows the status until ctx ends. On a terminal each picture replaces the one
// before, without flicker; elsewhere they follow each other. A controller that does not
// answer for a while does not end it.
func (a *app) watch(ctx context.Context, c *client.Client, every time.Duration) error {
	screen, isFile := a.Out.(*os.File)
	inPlace := isFile && term.IsTerminal(int(screen.Fd()))
	if inPlace {
		fmt.Fprint(a.Out, clearScreen)
	}
	ticks := time.NewTicker(every)
	defer ticks.Stop()
	for {
		var picture bytes.Buffer
		shown := *a
		shown.Out = &picture
		if err := shown.showStatus(ctx, c); err != nil && ctx.Err() == nil {
			fmt.Fprintln(&picture, "apiproxy:", err)
		}
		if ctx.Err() != nil {
			return nil
		}
		if inPlace {
			width, height, err := term.GetSize(int(screen.Fd()))
			if err != nil || width == 0 || height == 0 {
				width, height = 80, 24
			}
			fmt.Fprint(a.Out, home+fit(picture.String(), width, height)+clearBelow)
		} else {
			fmt.Fprintln(a.Out, picture.String())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
	}
}

// fit cuts a text to the size of a terminal, so that it does not scroll.
func fit(text string, width, height int) string {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	for i, line := range lines {
		if runes := []rune(line); len(runes) > width {
			line = string(runes[:width])
		}
		lines[i] = line + clearLine
	}
	return strings.Join(lines[:min(len(lines), height)], "\n")
}

func drawWithheld(t *table, all []status.Withheld) {
	if len(all) == 0 {
		return
	}
	t.line("")
	t.row("SILENT NODE", "LIMIT", "WITHHELD", "FREE IN")
	for _, w := range all {
		t.row(w.Node, w.Limit, percent(w.Ratio), age(time.Duration(w.EndsInSeconds)*time.Second))
	}
}

// beginProviders returns the names of the listed providers, and draws the heading if there are any.
func beginProviders(t *table, all map[string]status.Provider, isListed func(status.Provider) bool, heading ...string) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return !isListed(all[name]) })
	if len(names) > 0 {
		t.line("")
		t.row(heading...)
	}
	return names
}

// drawSocketsAndQueues lists the providers that have max_concurrent, WebSockets, or requests that wait for quota.
func drawSocketsAndQueues(t *table, all map[string]status.Provider) {
	isCapped := func(p status.Provider) bool { return p.MaxConcurrent > 0 }
	for _, name := range beginProviders(t, all, isCapped, "PROVIDER", "OPEN REQUESTS", "MAX CONCURRENT", "WAITING") {
		p := all[name]
		t.row(name, strconv.FormatInt(p.Concurrent, 10), strconv.FormatInt(p.MaxConcurrent, 10), strconv.FormatInt(p.Waiting, 10))
	}
	isBusy := func(p status.Provider) bool { return p.WebSockets > 0 || (p.Waiting > 0 && !isCapped(p)) }
	for _, name := range beginProviders(t, all, isBusy, "PROVIDER", "WEBSOCKETS", "WAITING FOR QUOTA") {
		t.row(name, strconv.FormatInt(all[name].WebSockets, 10), strconv.FormatInt(all[name].Waiting, 10))
	}
}

// drawChains lists the providers whose block chain a node knows of.
func drawChains(t *table, all map[string]status.Provider) {
	hasChain := func(p status.Provider) bool { return p.Chain != nil }
	for _, name := range beginProviders(t, all, hasChain, "PROVIDER", "HEAD", "AGE", "FINALIZED", "POLL REQUESTS", "POLL UNITS", "SERVING", "REASON") {
		c := all[name].Chain
		head, known, final := "-", "-", "-"
		if c.Head != 0 {
			head, known = strconv.FormatUint(c.Head, 10), age(time.Duration(c.HeadAgeSeconds)*time.Second)
		}
		if c.Finalized != 0 {
			final = strconv.FormatUint(c.Finalized, 10)
		}
		t.row(name, head, known, final, strconv.FormatUint(c.PollRequests, 10), strconv.FormatFloat(c.PollUnits, 'f', -1, 64), cmp.Or(c.Serving.Upstream, "-"), cmp.Or(c.Serving.Reason, "-"))
	}
}

func drawStatus(t *table, doc *status.Document) {
	live := 0
	for _, n := range doc.Nodes {
		if n.State == status.Live {
			live++
		}
	}
	t.line("Revision %d by %s, %s ago; %d of %d nodes are live", doc.Config.Revision, doc.Config.Author, age(doc.GeneratedAt.Sub(doc.Config.UpdatedAt)), live, doc.ExpectedNodes())
	drawGlance(t, doc)
	drawDrift(t, doc.Config.Drift)
	t.line("")
	t.row("LIMIT", "RATE", "BURST", "ADMITTED", "REFUSED")
	for _, l := range doc.AllLimits() {
		t.row(l.Name, limitRate(l.Rate), strconv.FormatInt(l.Burst, 10), perSecond(l.AdmittedPerSecond), perSecond(l.RejectedPerSecond))
	}
	t.line("")
	t.row("PROVIDER", "BREAKER", "REQUESTS", "SERVED", "REFUSED", "REJECTED", "FAILED", "P50", "P99", "CALLERS P50", "CACHE HITS", "KEY")
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		p := doc.Providers[name]
		p50, p99, hits, seen := "-", "-", "-", "-"
		if p.RequestsPerSecond > 0 {
			hits = percent(p.Cache.HitRatio)
		}
		if p.RequestsPerSecond > 0 && p.CallerLatencyMS.P99 > 0 {
			seen = milliseconds(p.CallerLatencyMS.P50)
		}
		if p.AttemptsPerSecond > 0 {
			p50, p99 = milliseconds(p.LatencyMS.P50), milliseconds(p.LatencyMS.P99)
		}
		breaker := breakerWords(p.Breaker)
		if len(p.OpenOn) > 0 {
			breaker += ", open on " + strings.Join(p.OpenOn, " ")
		}
		if len(p.FailingRoutes) > 0 {
			breaker += ", routes failing"
		}
		if len(p.DoubtfulSpares) > 0 {
			breaker += ", transactions avoid " + strings.Join(p.DoubtfulSpares, " ")
		}
		classes := classCells(&p.Outcomes)
		if p.StalePerSecond > 0 {
			classes[0] += " (" + percent(p.StalePerSecond/p.Outcomes.Total()) + " stale)"
		}
		t.row(slices.Concat([]string{name, breaker, perSecond(p.RequestsPerSecond)}, classes, []string{p50, p99, seen, hits, p.KeyState()})...)
	}
	t.line("") // Scripts read the table up to an empty line.
	t.line("REFUSED: by the proxy. REJECTED: by the provider, as with a 4xx. FAILED: a 5xx, or no complete response.")
	drawCauses(t, doc)
	drawActiveCallers(t, doc)
	drawSocketsAndQueues(t, doc.Providers)
	drawChains(t, doc.Providers)
	if accounts := accountsOf(doc); len(accounts) > 0 {
		t.line("")
		drawAccounts(t, accounts)
	}
	t.line("")
	expected, left := glance.Nodes(doc.Nodes)
	drawNodes(t, expected)
	drawLeftNodes(t, left)
	drawWithheld(t, doc.Withheld)
	if len(doc.Controllers) == 0 {
		return
	}
	t.line("")
	t.row("CONTROLLER", "STATE", "SINCE", "VERSION")
	for _, c := range doc.Controllers {
		state := "stands by"
		if c.Leads {
			state = "leads"
		}
		version, _, _ := strings.Cut(c.Version, " ")
		t.row(c.Address, state, c.Since.Local().Format(time.DateTime), version)
	}
	if len(doc.Stores) == 0 {
		return
	}
	t.line("")
	t.row("STORE", "STATE")
	for _, s := range doc.Stores {
		t.row(s.Server, s.Text())
	}
}

func accountsOf(doc *status.Document) (all []client.Account) {
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		for _, a := range doc.Providers[name].Accounts {
			all = append(all, client.Account{Provider: name, Account: a})
		}
	}
	return all
}

// drawLeftNodes needs one line, because every rollout adds to them. apiproxy nodes has their rows.
func drawLeftNodes(t *table, left []status.Node) {
	var ids []string
	for _, n := range left {
		ids = append(ids, n.ID)
	}
	if len(ids) > 0 {
		t.line("Left the cluster: %s", shortList(ids))
	}
}

func drawNodes(t *table, nodes []status.Node) {
	t.row("NODE", "STATE", "MODE", "REVISION", "REQUESTS", "IN FLIGHT", "ADDRESS", "VERSION")
	for _, n := range nodes {
		version, _, _ := strings.Cut(n.Version, " ")
		state := n.State
		if n.Left {
			state = "left"
		}
		t.row(n.ID, state, cmp.Or(glance.ModeWords[n.Mode], n.Mode), strconv.FormatUint(n.Revision, 10), perSecond(n.RequestsPerSecond), strconv.FormatInt(n.InFlight, 10), n.Address, version)
	}
}

// breakerWords is the state of a breaker and, if somebody holds it, who.
func breakerWords(b status.Breaker) string {
	state := strings.ReplaceAll(b.State, "_", "-")
	if b.Forced == nil {
		return state
	}
	state += ", held by " + b.Forced.Author
	if until := b.Forced.Until; time.Until(until) > 12*time.Hour {
		state += " until " + moment(&until)
	} else if !until.IsZero() {
		state += " until " + until.Local().Format("15:04:05")
	}
	return state
}

// limitRate is the rate of a limit, which may be far below one request a second: 300/s,
// 10/m, 100/h.
func limitRate(x float64) string {
	switch {
	case x == 0 || x >= 1:
		return perSecond(x)
	case x*60 >= 0.999:
		return strconv.FormatFloat(rounded(x*60), 'f', -1, 64) + "/m"
	}
	return strconv.FormatFloat(rounded(x*3600), 'f', -1, 64) + "/h"
}

func perSecond(x float64) string { return strconv.FormatFloat(rounded(x), 'f', -1, 64) + "/s" }

// rounded keeps what matters: a tenth below ten, else whole numbers.
func rounded(x float64) float64 {
	text := strconv.FormatFloat(x, 'f', 0, 64)
	if x < 10 {
		text = strconv.FormatFloat(x, 'f', 1, 64)
	}
	short, _ := strconv.ParseFloat(text, 64)
	return short
}

func milliseconds(x float64) string { return strconv.FormatFloat(rounded(x), 'f', -1, 64) + " ms" }

// percent never says 100 % of what is less.
func percent(ratio float64) string {
	return strconv.FormatFloat(math.Floor(ratio*1000+1e-6)/10, 'f', -1, 64) + " %"
}

// age is a time in its largest unit.
func age(d time.Duration) string {
	switch {
	case d < 0:
		return "0s"
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dd", d/(24*time.Hour))
}
