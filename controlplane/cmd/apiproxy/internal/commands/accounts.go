package commands

import (
	"encoding/json"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

const accountWords = "ACCOUNT is PROVIDER/ACCOUNT, or PROVIDER alone for its account \"default\"."

func (a *app) accounts() *cobra.Command {
	cmd := &cobra.Command{
		Use: "accounts", Short: "Show quota usage by account; pause an account or correct its usage",
		RunE: func(cmd *cobra.Command, _ []string) error { return a.showAccounts(cmd, drawAccounts) },
	}
	group(cmd)
	correct := &cobra.Command{
		Use: "used ACCOUNT WINDOW UNITS", Short: "Set a quota window's usage to the value that the provider reports", Args: words(3, 3),
		Long: accountWords, Example: "  apiproxy accounts used alchemy/main month 12.5M --reason \"their dashboard\"",
	}
	var wait time.Duration
	waitFlag(correct, &wait)
	a.because(correct)
	correct.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := a.connect()
		if err != nil {
			return err
		}
		defer c.Close()
		before, err := c.Accounts(cmd.Context())
		if err != nil && !isNotFound(err) { // A standalone node takes a total, but has no such list.
			return err
		}
		answer, err := c.SetUsed(cmd.Context(), accountOf(args[0]), args[1], numberOrText(args[2]), a.reason, wait)
		if err != nil {
			return err
		}
		a.warnOfDecimalPoint(args[2])
		done := correctionWords(args[0], args[1], args[2], accountWindow(before.Value.Accounts, accountOf(args[0]), args[1]), answer.Text)
		return a.showHeard(answer.Text, done, wait, answer.Value.Pending)
	}
	cmd.AddCommand(
		a.suspend(client.Pause, "ACCOUNT", "Pause an account; requests fail over to the next one", accountWords, accountOf),
		a.suspend(client.Resume, "ACCOUNT", "Resume an account", accountWords, accountOf),
		correct,
	)
	return cmd
}

func isNotFound(err error) bool {
	refusal, ok := errors.AsType[*client.Error](err)
	return ok && refusal.Status == http.StatusNotFound
}

// correctionWords says what a correction has changed. The earlier figures are exact, so that it can be
// undone. before is nil if the window was not listed.
func correctionWords(owner, window, used string, before *status.Window, response []byte) string {
	used = asRead(used)
	text := "The window " + window + " of " + owner + " is corrected: "
	if before == nil {
		return text + "unknown -> " + used + "."
	}
	text += exactUnits(before.Used) + " -> " + used + "."
	var after status.Window
	err := json.Unmarshal(response, &after)
	if err != nil || before.Unaccounted == 0 && after.Unaccounted == 0 {
		return text
	}
	return text + " Unaccounted units: " + exactUnits(before.Unaccounted) + " -> " + exactUnits(after.Unaccounted) + "."
}

func exactUnits(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }

func accountWindow(accounts []client.Account, h client.Holder, window string) *status.Window {
	for _, a := range accounts {
		for _, w := range a.Windows {
			if a.Provider == h.Provider && a.Name == h.Account && w.Name == window {
				return &w
			}
		}
	}
	return nil
}

func (a *app) keys() *cobra.Command {
	const about = "KEY is PROVIDER/ACCOUNT/KEY, where the last part is the key's name. Unnamed keys are numbered 1, 2, ..."
	cmd := &cobra.Command{
		Use: "keys", Short: "List provider API keys by name; add, disable or enable a key",
		RunE: func(cmd *cobra.Command, _ []string) error { return a.showAccounts(cmd, drawKeys) },
	}
	group(cmd)
	cmd.AddCommand(
		a.addKey(),
		a.suspend(client.Disable, "KEY", "Disable a key", about, keyOf),
		a.suspend(client.Enable, "KEY", "Enable a key that was disabled or that the provider rejected", about, keyOf),
	)
	return cmd
}

func accountOf(word string) client.Holder {
	at := strings.LastIndexByte(word, '/')
	if at < 0 {
		return client.Holder{Provider: word, Account: "default"}
	}
	return client.Holder{Provider: word[:at], Account: word[at+1:]}
}

// keyOf is a key, or the zero Holder if the word names none.
func keyOf(word string) client.Holder {
	at := strings.LastIndexByte(word, '/')
	if at < 0 || !strings.Contains(word[:at], "/") {
		return client.Holder{}
	}
	h := accountOf(word[:at])
	h.Key = word[at+1:]
	return h
}

// suspend is the command for an order to an account, a key or a node.
func (a *app) suspend(order, what, short, long string, holder func(string) client.Holder) *cobra.Command {
	var ttl, wait time.Duration
	cmd := &cobra.Command{
		Use: order + " " + what, Short: short, Long: long, Args: words(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if ttl < 0 {
				return misuse(negativeTTL, ttl)
			}
			h := holder(args[0])
			if h == (client.Holder{}) {
				return misuse("%q does not specify a key; %s", args[0], long)
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			answer, err := c.Suspend(cmd.Context(), h, order, a.reason, ttl, wait)
			if err != nil {
				return err
			}
			for _, w := range answer.Value.Warnings {
				a.warn("%s", w)
			}
			state := args[0] + " is " + answer.Value.State
			if until := answer.Value.Until; until != nil {
				state += " until " + until.Local().Format(timeLayout)
			}
			return a.showHeard(answer.Text, state+".", wait, answer.Value.Pending)
		},
	}
	if order != client.Resume && order != client.Enable {
		cmd.Flags().Var((*duration)(&ttl), "for", "revert automatically after this `TIME`; default: never")
	}
	waitFlag(cmd, &wait)
	a.because(cmd)
	return cmd
}

const negativeTTL = "--for %v is negative; use a duration such as 10m, or omit the flag for no expiry"

// showHeard tells what was done and, if that was waited for, which nodes do not know it.
func (a *app) showHeard(text []byte, done string, wait time.Duration, pending []string) error {
	if wait == 0 {
		pending = nil
	}
	err := a.show(text, func(t *table) {
		t.line("%s", done)
		for _, node := range pending {
			t.line("  not yet: %s", node)
		}
	})
	if err == nil && len(pending) > 0 {
		return end(Incomplete)
	}
	return err
}

func (a *app) showAccounts(cmd *cobra.Command, draw func(*table, []client.Account)) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	answer, err := c.Accounts(cmd.Context())
	if err != nil {
		return err
	}
	return a.show(answer.Text, func(t *table) {
		if len(answer.Value.Accounts) == 0 {
			t.line("No provider has a plan; docs/guides/plans.md explains plans.")
			return
		}
		draw(t, answer.Value.Accounts)
	})
}

// usedWords also names what is reserved of a period, if estimates in flight make that matter.
func usedWords(w *status.Window) string {
	if w.Limit <= 0 {
		return units(w.Used)
	}
	used := units(w.Used) + ", " + percent(w.Used/w.Limit)
	if w.Unaccounted > 0 {
		used += ", " + units(w.Unaccounted) + " unaccounted"
	}
	if w.ResetsAt != nil && w.Reserved >= w.Limit/10 { // Less than that is usually the nodes' stock.
		used += ", " + units(w.Reserved) + " reserved"
	}
	return used
}

// spentBy is the forecast in words. That of a spent window is merely the time of the status.
func spentBy(w *status.Window, now time.Time) string {
	if w.Spent || w.Forecast != nil && (w.Used >= w.Limit || !w.Forecast.After(now)) {
		return "already spent"
	}
	return moment(w.Forecast)
}

// remainder is what is certain to be left of a window.
func remainder(w *status.Window) string {
	left := math.Round(100*max(w.Limit-w.Used-w.Unaccounted, 0)) / 100
	if left < exactBelow {
		return exactly(left)
	}
	return units(left)
}

func drawAccounts(t *table, accounts []client.Account) {
	t.row("ACCOUNT", "STATE", "WINDOW", "USED", "LIMIT", "RESETS", "RUNS OUT", "LEFT")
	for _, a := range accounts {
		name, state := a.Provider+"/"+a.Name, strings.ReplaceAll(a.State, "_", " ")
		if a.Serves() && a.IsOpen() {
			state = "breaker open"
		}
		if a.State == status.AccountNoKey && a.HasRejectedKey() {
			state = "key rejected"
		}
		for _, w := range a.Windows {
			used := usedWords(&w)
			if w.Closed != nil && w.Closed.Reason == "total_unknown" {
				used = "unknown, the total was lost"
			} else if w.Closed != nil {
				used += ", closed by the provider" + closedWords(w.Closed)
			}
			t.row(name, state, w.Name, used, units(w.Limit)+" "+a.Unit, moment(w.ResetsAt), spentBy(&w, time.Now()), remainder(&w))
			name, state = "", ""
		}
	}
	drawUnaccounted(t, accounts)
	drawShared(t, accounts)
	drawStated(t, accounts)
	drawNoStandby(t, accounts)
	drawPacing(t, accounts)
}

const unaccountedWords = "Unaccounted units may have been spent by a lost or crashed node, or since a restored copy was made, so LEFT does not include them."

// drawUnaccounted explains the word if a row has it.
func drawUnaccounted(t *table, accounts []client.Account) {
	for _, a := range accounts {
		if slices.ContainsFunc(a.Windows, func(w status.Window) bool { return w.Unaccounted > 0 }) {
			t.line("%s", unaccountedWords)
			return
		}
	}
}

// drawNoStandby names the windows that some nodes cannot use without a controller.
func drawNoStandby(t *table, accounts []client.Account) {
	for _, a := range accounts {
		for _, w := range a.Windows {
			if w.NoStandby > 0 {
				t.line("%s/%s, %s: too small to give each node a standby share. Without a controller, %d of the nodes would refuse all requests.",
					a.Provider, a.Name, w.Name, w.NoStandby)
			}
		}
	}
}

// drawShared says which rows show the same quota.
func drawShared(t *table, accounts []client.Account) {
	sharing := map[string][]string{}
	for _, a := range accounts {
		sharing[a.Shared] = append(sharing[a.Shared], a.Provider+"/"+a.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(sharing)) {
		if name != "" && len(sharing[name]) > 1 {
			t.line("%s are one account, %s. They have one quota, and are paused together.", strings.Join(sharing[name], ", "), name)
		}
	}
}

// drawStated names the windows for which the provider states another limit than is configured.
func drawStated(t *table, accounts []client.Account) {
	for _, a := range accounts {
		for _, w := range a.Windows {
			if w.Stated == nil {
				continue
			}
			remedy := "The stated limit is in force."
			if w.Stated.IsHigher() {
				remedy = "To use it: " + w.Stated.Adopt
			}
			if w.Stated.Overage != "" {
				remedy += " If you have bought overage: " + w.Stated.Overage
			}
			t.line("%s/%s, %s: the provider states %s (%s), and %s is configured. %s",
				a.Provider, a.Name, w.Name, units(w.Stated.Limit), w.Stated.Source, units(w.Stated.Configured), remedy)
		}
	}
}

func drawKeys(t *table, accounts []client.Account) {
	t.row("KEY", "STATE", "SINCE", "REASON")
	for _, a := range accounts {
		for _, k := range a.Keys {
			t.row(a.Provider+"/"+a.Name+"/"+k.Name, k.ShownState(), moment(k.Since), k.Reason+closedWords(k.Closed))
		}
	}
}

func moment(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Local().Format(timeLayout)
}

// exactBelow is the amount below which no whole unit is rounded away.
const exactBelow = 10_000

// exactly writes two decimals at most.
func exactly(x float64) string {
	return strconv.FormatFloat(float64(int64(x*100+1e-6))/100, 'f', -1, 64)
}

// units is an amount as a configuration writes it, with two decimals at most: 30M, 12.5k, 9993.
func units(x float64) string {
	of, word := 1., ""
	switch {
	case x >= 1e9:
		of, word = 1e9, "G"
	case x >= 1e6:
		of, word = 1e6, "M"
	case x >= exactBelow, x >= 1e3 && math.Mod(x, 100) == 0:
		of, word = 1e3, "k"
	}
	return exactly(x/of) + word
}

// numberOrText is a word of the command line as JSON: a number if it is one.
func numberOrText(word string) any {
	if _, err := strconv.ParseFloat(word, 64); err == nil && json.Valid([]byte(word)) {
		return json.Number(word)
	}
	return word
}

func closedWords(c *status.Closed) (words string) {
	if c != nil && c.TrialAt != nil {
		words = ", next trial " + moment(c.TrialAt)
	}
	if c != nil && c.Message != "" {
		words += ": " + c.Message
	}
	return words
}
