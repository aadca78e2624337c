package commands

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

func (a *app) limits() *cobra.Command {
	cmd := &cobra.Command{
		Use: "limits", Short: "Show or change rate limits and the windows of plans, such as a monthly quota",
		RunE: func(cmd *cobra.Command, _ []string) error { return a.getLimits(cmd, "") },
	}
	group(cmd)
	cmd.AddCommand(&cobra.Command{
		Use: "get [NAME]", Short: "Show all limits, or those of one name (global, per_ip or a provider)", Args: words(0, 1),
		ValidArgsFunction: a.completeLimit,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return a.getLimits(cmd, "")
			}
			return a.getLimits(cmd, args[0])
		},
	}, a.setLimit(), a.deleteLimit())
	return cmd
}

func (a *app) getLimits(cmd *cobra.Command, name string) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	answer, err := c.Limits(cmd.Context())
	if err != nil {
		return err
	}
	var plans listedWindows
	if err := json.Unmarshal(answer.Text, &plans); err != nil {
		return err
	}
	all := map[string]*client.Limit{}
	for _, w := range plans.Windows {
		all[w.Provider] = nil
	}
	for provider := range plans.PerUser {
		all[provider] = nil
	}
	for provider := range plans.MaxConcurrent {
		all[provider] = nil
	}
	maps.Copy(all, answer.Value.PerProvider)
	names, text := append([]string{client.Global, client.PerIP}, slices.Sorted(maps.Keys(all))...), answer.Text
	all[client.Global], all[client.PerIP] = answer.Value.Global, answer.Value.PerIP
	if name != "" {
		limit, exists := all[name]
		if provider, _, isWindow := strings.Cut(name, "/"); isWindow {
			return misuse("windows, per_user and max_concurrent are shown with their provider: apiproxy limits get %s", provider)
		}
		if !exists {
			return fmt.Errorf("unknown rate limit %q%s", name, didYouMean(name, names))
		}
		names, text = []string{name}, encode(limit)
	}
	return a.show(text, func(t *table) {
		t.row("LIMIT", "RATE", "BURST", "WITHOUT CONTROLLER", "NOTE")
		for _, name := range names {
			if l := all[name]; l == nil {
				t.row(name, "unlimited", "", "", "")
			} else {
				alone := withoutController(l)
				if name == client.PerIP { // It has no shares, so it ignores both settings.
					alone = "whole limit per node"
				}
				t.row(name, rate(l.Rate), strconv.FormatInt(l.Burst, 10), alone, plans.note(name))
			}
			if most := plans.MaxConcurrent[name]; most > 0 {
				t.row(name+"/max_concurrent", fmt.Sprintf("%d at a time", most), "", "keeps its share", "")
			}
			if l := plans.PerUser[name]; l != nil {
				l.draw(t, name, plans.unit(name))
			}
			for _, w := range plans.Windows {
				if w.Provider == name {
					t.row(w.Name, fmt.Sprintf("%s %s/%s", w.Limit, w.Unit, w.Per), w.Burst.String(), "", plans.note(w.Name, "plan "+w.Plan))
				}
			}
		}
	})
}

// withoutController puts on_disconnect and hold into words.
func withoutController(l *client.Limit) string {
	switch l.OnDisconnect {
	case "closed":
		return "refuses"
	case "open":
		return "keeps its share"
	}
	return "keeps its share for " + l.Hold
}

// rate is a rate as the API writes it, with its unit.
func rate(v any) string {
	if text, ok := v.(string); ok {
		return text
	}
	text, _ := json.Marshal(v)
	return string(text) + "/s"
}

func (a *app) setLimit() *cobra.Command {
	var p publishing
	var burst int64
	var all bool
	cmd := &cobra.Command{
		Use: "set NAME RATE", Short: "Set a rate limit (global, per_ip or a provider's), or a window of a plan", Args: words(2, 2),
		Long: `set changes a rate limit on all nodes at once, without refilling the token buckets.
NAME is global, per_ip or a provider. RATE is in requests per second (400), per minute
(5/m) or per hour (100/h). The burst defaults to one second's worth of requests.

A provider's plan applies beside its rate limit; "apiproxy limits" lists both. To change
a window of the plan, NAME is PROVIDER/WINDOW or PROVIDER/ACCOUNT/WINDOW, and RATE is an
amount in the plan's unit (50, 2k, 1M). A missing second, minute, hour, day, week or month
is added. "apiproxy limits delete" removes a window that your contract does not have.

PROVIDER/per_user is the allowance of each end user, in the plan's unit. It needs --burst
the first time. PROVIDER/max_concurrent is a number of open requests.`,
		Example:           "  apiproxy limits set zerion 400 --burst 600 --wait\n  apiproxy limits set per_ip 300/m --dry-run\n  apiproxy limits set zerion/second 50\n  apiproxy limits set zerion/month 1M\n  apiproxy limits set zerion/per_user 100/d --burst 30",
		ValidArgsFunction: a.completeLimit,
		RunE: func(cmd *cobra.Command, args []string) error {
			a.warnOfDecimalPoint(args[1])
			switch provider, setting, _ := strings.Cut(args[0], "/"); setting {
			case "max_concurrent":
				if cmd.Flags().Changed("burst") {
					return misuse("max_concurrent has no burst")
				}
				return a.changeLimit(cmd.Context(), p, provider, setting, object{"limit": numberOrText(args[1])})
			case "per_user":
				fields := object{"rate": numberOrText(args[1])}
				if cmd.Flags().Changed("burst") {
					fields["burst"] = burst
				}
				return a.changeLimit(cmd.Context(), p, provider, setting, fields)
			}
			if strings.Contains(args[0], "/") {
				return a.changeWindow(cmd.Context(), p, args[0], client.WindowChange{Limit: numberOrText(args[1]), Burst: burst, All: all})
			}
			if amount, per, _ := strings.Cut(args[1], "/"); slices.Contains([]string{"day", "week", "month"}, per) && args[0] != client.Global && args[0] != client.PerIP {
				return misuse("a total for a %s is a window of the provider's plan: apiproxy limits set %s/%[1]s %[3]s", per, args[0], amount)
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			l := client.Limit{Rate: numberOrText(args[1]), Burst: burst}
			return a.publish(cmd.Context(), c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
				ch.Revision = 0 // a change of something else is no conflict
				return c.SetLimit(cmd.Context(), args[0], l, ch)
			})
		},
	}
	cmd.Flags().Var((*decimal)(&burst), "burst", "allow bursts of `N` requests; default: one second's worth")
	allFlag(cmd, &all)
	p.flags(a, cmd)
	return cmd
}

// decimal is a flag for a whole number. The library's own reads 010 as octal.
type decimal int64

func (d *decimal) String() string { return strconv.FormatInt(int64(*d), 10) }
func (*decimal) Type() string     { return "int" }

func (d *decimal) Set(text string) error {
	n, err := strconv.ParseInt(strings.ReplaceAll(text, "_", ""), 10, 64)
	if err != nil {
		n, err = strconv.ParseInt(text, 0, 64) // with a prefix, such as 0x
	}
	*d = decimal(n)
	return err
}
