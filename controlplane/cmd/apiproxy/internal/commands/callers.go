package commands

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

const callerWords = "Use CALLER/TOKEN to select a single token, where TOKEN is the token's name."

func (a *app) callers() *cobra.Command {
	list := func(cmd *cobra.Command, _ []string) error { return a.listCallers(cmd) }
	cmd := &cobra.Command{Use: "callers", Short: "Show the services that use the proxy; add, change, disable or remove one", RunE: list}
	group(cmd)
	for _, sub := range []*cobra.Command{
		a.addCaller(), a.rotateToken(), a.removeCaller(),
		a.suspend(client.Disable, "CALLER[/TOKEN]", "Disable a caller or token, so that its requests are rejected", callerWords, callerOf),
		a.suspend(client.Enable, "CALLER[/TOKEN]", "Enable a disabled caller or token", callerWords, callerOf),
	} {
		sub.Args = cobra.MatchAll(words(1, 1), namesCaller)
		cmd.AddCommand(sub)
	}
	cmd.AddCommand(a.setCaller())
	cmd.AddCommand(&cobra.Command{Use: "list", Short: "List callers with their token names and budget usage", Args: words(0, 0), RunE: list})
	return cmd
}

func callerOf(word string) client.Holder {
	caller, token, _ := strings.Cut(word, "/")
	return client.Holder{Caller: caller, Token: token}
}

// namesCaller keeps a secret out of the audit, and an empty variable from meaning the whole caller.
func namesCaller(_ *cobra.Command, args []string) error {
	if word := args[0]; (len(word) >= config.TokenLength && strings.Contains(word, config.TokenPrefix)) || callerOf(word).Caller == "" || strings.HasSuffix(word, "/") {
		return misuse("expected a caller name, or CALLER/TOKEN with a token name; see apiproxy callers list")
	}
	return nil
}

// callerFlags are the settings of a caller that have flags.
type callerFlags struct {
	priority, maxWait                     string
	providers, addresses, budgets, warnAt []string
}

func (f *callerFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.priority, "priority", "", "priority `LEVEL`: high, normal or low; default: normal")
	flags.StringVar(&f.maxWait, "max-wait", "", "maximum `TIME` that the caller's requests wait for quota; default: the provider's max_wait")
	flags.StringSliceVar(&f.providers, "provider", nil, "`NAME` of a provider that the caller may use, repeatable; default: all")
	flags.StringSliceVar(&f.addresses, "address", nil, "IP address `RANGE` that identifies the caller if a request has no token, repeatable")
	flags.StringSliceVar(&f.budgets, "budget", nil, "budget as `PROVIDER=UNITS/PER`, such as alchemy=5M/month or zerion=10/1s, repeatable")
	flags.StringSliceVar(&f.warnAt, "warn", nil, "`PERCENT` of each budget, such as 80%, that triggers a notification, repeatable")
}

// settings are the fields of the flags that were given.
func (f *callerFlags) settings(cmd *cobra.Command) (object, error) {
	windows, err := parseBudgets(f.budgets, f.warnAt)
	if err != nil {
		return nil, err
	}
	settings := object{}
	for flag, s := range map[string]struct {
		name  string
		value any
	}{
		"priority": {"priority", f.priority}, "max-wait": {"max_wait", f.maxWait},
		"provider": {"providers", f.providers}, "address": {"addresses", f.addresses}, "budget": {"budgets", windows},
	} {
		if cmd.Flags().Changed(flag) {
			settings[s.name] = s.value
		}
	}
	return settings, nil
}

func (a *app) addCaller() *cobra.Command {
	var p publishing
	var given callerFlags
	cmd := &cobra.Command{
		Use: "add CALLER", Short: "Add a caller, and show its token once",
		Example: "  apiproxy callers add backfill --priority low --provider alchemy --budget alchemy=5M/month --wait",
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := given.settings(cmd)
			if err != nil {
				return err
			}
			return a.issue(p, args[0], func(c *client.Client, ch client.Change) (client.Answer[client.Outcome], error) {
				return c.AddCaller(cmd.Context(), args[0], settings, ch)
			})
		},
	}
	given.add(cmd)
	p.flags(a, cmd)
	return cmd
}

// rejoinThousands undoes the splitting of a list at the commas of a number such as 1,000.
func rejoinThousands(parts []string) (all []string) {
	for _, part := range parts {
		if last := len(all) - 1; last >= 0 && !strings.Contains(part, "=") && !strings.Contains(all[last], "/") {
			all[last] += "," + part
		} else {
			all = append(all, part)
		}
	}
	return all
}

// parseBudgets makes windows that are named after their periods. The controller checks the values.
func parseBudgets(all, warnAt []string) (map[string]map[string]any, error) {
	if len(all) == 0 && len(warnAt) > 0 {
		return nil, misuse("--warn needs a --budget")
	}
	budgets := map[string]map[string]any{}
	for _, text := range rejoinThousands(all) {
		provider, window, _ := strings.Cut(text, "=")
		limit, per, _ := strings.Cut(window, "/")
		if provider == "" || limit == "" || per == "" {
			return nil, misuse("--budget %q: expected PROVIDER=UNITS/PER, such as alchemy=5M/month", text)
		}
		if per == "m" {
			return nil, misuse("--budget %q: the period is ambiguous; use minute or month", text)
		}
		if budgets[provider] == nil {
			budgets[provider] = map[string]any{}
		}
		name, length := windowOf(per)
		if budgets[provider][name] != nil {
			return nil, misuse("--budget %q: %s already has a budget per %s", text, provider, per)
		}
		settings := map[string]any{"limit": numberOrText(limit), "per": length}
		if len(warnAt) > 0 {
			settings["warn_at"] = warnAt
		}
		budgets[provider][name] = settings
	}
	return budgets, nil
}

// windowOf is the name and the length of a new window per that time.
func windowOf(per string) (name, length string) {
	if per == "s" || per == "h" { // as in the rate of a limit
		return per, "1" + per
	}
	return strings.ReplaceAll(per, ".", "-"), per
}

func (a *app) rotateToken() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "rotate CALLER", Short: "Issue a new token for a caller, and show it once",
		Long:    "Existing tokens remain valid. Remove them once the service uses the new one.",
		Example: "  apiproxy callers rotate checkout --wait\n  apiproxy callers remove checkout/1",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.issue(p, args[0], func(c *client.Client, ch client.Change) (client.Answer[client.Outcome], error) {
				return c.RotateToken(cmd.Context(), args[0], ch)
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}

// issue is publish for a change that makes a token: a preview would show the hash of another one.
func (a *app) issue(p publishing, caller string, change func(*client.Client, client.Change) (client.Answer[client.Outcome], error)) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	done, err := change(c, client.Change{Reason: a.reason, DryRun: p.dryRun, Wait: p.wait})
	if err != nil {
		return err
	}
	if err := a.showOutcome(done, done.Value.Changes, p.dryRun); err != nil {
		return err
	}
	if token := done.Value.Token; token != nil && a.settings.output == "table" {
		err = a.show(nil, func(t *table) {
			t.line("This is the token %s/%s. It is shown only now:", caller, token.Name)
			t.line("%s", token.Secret)
		})
	}
	if err == nil && len(done.Value.Pending) > 0 {
		return end(Incomplete)
	}
	return err
}

func (a *app) removeCaller() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "remove CALLER[/TOKEN]", Short: "Remove a caller, or one of its tokens", Long: callerWords,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			h := callerOf(args[0])
			return a.publish(cmd.Context(), c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
				ch.Revision = 0 // a change of something else is no conflict
				return c.RemoveCaller(cmd.Context(), h.Caller, h.Token, ch)
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}

func (a *app) listCallers(cmd *cobra.Command) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	response, err := c.Callers(cmd.Context())
	if err != nil {
		return err
	}
	return a.show(response.Text, func(t *table) {
		if len(response.Value.Callers) == 0 {
			t.line("There are no callers; docs/guides/callers.md explains them.")
			return
		}
		drawCallers(t, response.Value.Callers)
		drawBudgets(t, response.Value.Callers)
	})
}

func drawCallers(t *table, callers []client.Caller) {
	t.row("CALLER", "STATE", "PRIORITY", "PROVIDERS", "TOKENS", "ADDRESSES", "REASON")
	for _, c := range callers {
		var tokens []string
		for _, token := range c.Tokens {
			if token.State != "ok" {
				token.Name += " (" + stateWords(token) + ")"
			}
			tokens = append(tokens, token.Name)
		}
		providers := "all"
		if c.Providers != nil {
			providers = joined(c.Providers)
		}
		t.row(c.Name, stateWords(c.CallerState), c.Priority, providers, joined(tokens), joined(c.Addresses), c.Reason)
	}
}

func drawBudgets(t *table, callers []client.Caller) {
	if !slices.ContainsFunc(callers, func(c client.Caller) bool { return len(c.Budgets) > 0 }) {
		return
	}
	t.line("")
	t.row("BUDGET OF", "PROVIDER", "WINDOW", "USED", "LIMIT", "RESETS")
	for _, c := range callers {
		for _, b := range c.Budgets {
			for _, w := range b.Windows {
				limit := units(w.Limit) + " " + b.Unit
				if !w.Enforced {
					limit += ", not enforced"
				}
				t.row(c.Name, b.Provider, w.Name, units(w.Used)+", "+percent(w.Used/w.Limit), limit, moment(w.ResetsAt))
			}
		}
	}
}

func stateWords(s client.CallerState) string {
	if s.Until != nil {
		return s.State + " until " + moment(s.Until)
	}
	return s.State
}

func joined(all []string) string { return cmp.Or(strings.Join(all, ", "), "-") }
