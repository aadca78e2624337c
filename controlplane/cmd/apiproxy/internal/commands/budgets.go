package commands

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

func (a *app) budgets() *cobra.Command {
	cmd := &cobra.Command{
		Use: "budgets", Short: "Show budget usage by caller; set a budget or correct its usage",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			response, err := c.Budgets(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(response.Text, func(t *table) { drawBudgetWindows(t, response.Value.Budgets) })
		},
	}
	group(cmd)
	cmd.AddCommand(&cobra.Command{Use: "list", Short: "Show budget usage by caller", Args: words(0, 0), RunE: cmd.RunE})
	cmd.AddCommand(a.setBudget(), a.correctBudget())
	return cmd
}

func (a *app) correctBudget() *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "used CALLER/PROVIDER WINDOW UNITS", Short: "Set the recorded usage of a budget window", Args: words(3, 3),
		Example: "  apiproxy budgets used backfill/alchemy month 0 --reason \"rerun approved\"",
		RunE: func(cmd *cobra.Command, args []string) error {
			caller, provider, _ := strings.Cut(args[0], "/")
			if caller == "" || provider == "" {
				return misuse("invalid budget %q; use CALLER/PROVIDER", args[0])
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			before, err := c.Budgets(cmd.Context())
			if err != nil && !isNotFound(err) { // A standalone node takes a total, but has no such list.
				return err
			}
			response, err := c.SetBudgetUsed(cmd.Context(), caller, provider, args[1], numberOrText(args[2]), client.Change{Reason: a.reason, Wait: wait})
			if err != nil {
				return err
			}
			a.warnOfDecimalPoint(args[2])
			done := correctionWords(args[0], args[1], args[2], budgetWindow(before.Value.Budgets, caller, provider, args[1]), response.Text)
			return a.showHeard(response.Text, done, wait, response.Value.Pending)
		},
	}
	waitFlag(cmd, &wait)
	a.because(cmd)
	return cmd
}

func budgetWindow(budgets []status.Budget, caller, provider, window string) *status.Window {
	for _, b := range budgets {
		for _, w := range b.Windows {
			if b.Caller == caller && b.Provider == provider && w.Name == window {
				return &w.Window
			}
		}
	}
	return nil
}

func drawBudgetWindows(t *table, budgets []status.Budget) {
	if len(budgets) == 0 {
		t.line("No caller has a budget; docs/guides/budgets.md explains budgets.")
		return
	}
	hasUnaccounted := false
	t.row("BUDGET", "WINDOW", "USED", "LIMIT", "RESETS", "RUNS OUT", "LEFT")
	for _, b := range budgets {
		name := b.Caller + "/" + b.Provider
		for _, w := range b.Windows {
			limit := units(w.Limit) + " " + b.Unit
			if !w.Enforced {
				limit += ", not enforced"
			}
			t.row(name, w.Name, usedWords(&w.Window), limit, moment(w.ResetsAt), spentBy(&w.Window, time.Now()), remainder(&w.Window))
			name = ""
			hasUnaccounted = hasUnaccounted || w.Unaccounted > 0
		}
	}
	if hasUnaccounted {
		t.line("%s", unaccountedWords)
	}
}
