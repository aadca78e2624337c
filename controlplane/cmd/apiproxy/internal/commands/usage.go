package commands

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

func (a *app) usage() *cobra.Command {
	var by, from, to, month, provider, caller string
	var asCSV bool
	cmd := &cobra.Command{
		Use: "usage", Short: "Show the history of quota usage",
		Args: func(cmd *cobra.Command, args []string) error {
			if month == thisMonth && len(args) == 1 { // a flag with an optional value does not take the next word
				month, args = args[0], nil
			}
			return words(0, 0)(cmd, args)
		},
		Long: `usage shows quota usage for the last 30 days, or for any range within the last 400 days. SAVED is
the usage that the cache avoided. Plans with a price also show costs and a forecast for this month.`,
		Example: "  apiproxy usage --month --by caller\n  apiproxy usage --month 2026-11 --csv > november.csv",
		RunE: func(cmd *cobra.Command, _ []string) error {
			now := time.Now().UTC()
			from, to = dateOf(from, now), dateOf(to, now)
			if month != "" {
				if from != "" || to != "" {
					return misuse("use either --month, or --from and --to")
				}
				var err error
				if from, to, err = daysOf(month, now); err != nil {
					return err
				}
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			query := client.UsageQuery{By: by, From: from, To: to, Provider: provider, Caller: caller}
			if asCSV {
				return c.QueryUsageCSV(cmd.Context(), a.Out, query)
			}
			answer, err := c.QueryUsage(cmd.Context(), query)
			if err != nil {
				return err
			}
			return a.show(answer.Text, func(t *table) {
				t.line("From %s to %s, UTC", answer.Value.From, answer.Value.To)
				usageTable(t, by, answer.Value.Rows)
				if len(answer.Value.Rows) == 0 && provider+caller != "" {
					t.line("No usage matches. Check the name with apiproxy providers or apiproxy callers.")
					if by == "account" || by == "cost" {
						t.line("A provider without a plan has no accounts or cost rules. Use --by provider.")
					}
				}
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&by, "by", "day", "group by `FIELD`: day, provider, account, cost or caller")
	flags.StringVar(&month, "month", "", "calendar `MONTH` to show, such as 2026-11; the current month if no value is given")
	flags.Lookup("month").NoOptDefVal = thisMonth
	flags.StringVar(&from, "from", "", "first `DAY` in UTC, such as 2026-12-01, yesterday or today")
	flags.StringVar(&to, "to", "", "last `DAY`")
	flags.StringVar(&provider, "provider", "", "filter by provider `NAME`")
	flags.StringVar(&caller, "caller", "", "filter by caller `NAME`")
	flags.BoolVar(&asCSV, "csv", false, "write CSV")
	return cmd
}

const thisMonth = "this"

// dateOf turns today and yesterday into dates. The controller checks any other word.
func dateOf(day string, now time.Time) string {
	switch strings.ToLower(day) {
	case "today":
		return now.Format(time.DateOnly)
	case "yesterday":
		return now.AddDate(0, 0, -1).Format(time.DateOnly)
	}
	return day
}

// daysOf are the first and the last day of a month; of the current one, those so far.
func daysOf(month string, now time.Time) (from, to string, err error) {
	first := time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, time.UTC)
	if month != thisMonth {
		if first, err = time.Parse("2006-01", month); err != nil {
			return "", "", misuse("--month %q: expected a month such as %s", month, now.Format("2006-01"))
		}
	}
	last := first.AddDate(0, 1, -1)
	if last.After(now) {
		last = now
	}
	return first.Format(time.DateOnly), last.Format(time.DateOnly), nil
}

func usageTable(t *table, by string, rows []client.UsageRow) {
	head := []string{strings.ToUpper(by), "REQUESTS", "CHARGED", "REFUSED", "SAVED", "UNIT"}
	byProvider := slices.ContainsFunc(rows, func(r client.UsageRow) bool { return r.Provider != "" })
	if byProvider {
		head = slices.Insert(head, 1, "PROVIDER")
	}
	unpriced := slices.ContainsFunc(rows, func(r client.UsageRow) bool { return r.Unpriced > 0 })
	if unpriced {
		head = append(head, "UNPRICED REQUESTS")
	}
	priced := slices.ContainsFunc(rows, func(r client.UsageRow) bool { return r.Money != nil })
	if priced {
		head = append(head, "MONEY SPENT", "MONEY SAVED", "MONTH FORECAST")
	}
	if by == "cost" {
		head = append(head, "RULE")
	}
	if slices.ContainsFunc(rows, func(r client.UsageRow) bool { return r.Calls > 0 }) {
		head = append(head, "CALLS")
	}
	if by == "caller" { // who spent most at each provider comes first
		slices.SortStableFunc(rows, func(a, b client.UsageRow) int {
			x, _ := a.Charged.Float64()
			y, _ := b.Charged.Float64()
			return cmp.Or(cmp.Compare(a.Provider, b.Provider), cmp.Compare(a.Unit, b.Unit), cmp.Compare(y, x))
		})
	}
	t.row(head...)
	for _, r := range rows {
		line := cells(r)
		if byProvider {
			line = slices.Insert(line, 1, r.Provider)
		}
		if unpriced {
			line = append(line, strconv.FormatInt(r.Unpriced, 10))
		}
		if m := r.Money; m != nil {
			line = append(line, money(&m.Spent, m.Currency), money(&m.Saved, m.Currency), money(m.Forecast, m.Currency))
		} else if priced {
			line = append(line, "-", "-", "-")
		}
		t.row(append(line, r.Rule, strconv.FormatInt(r.Calls, 10))[:len(head)]...)
	}
}

func money(amount *float64, currency string) string {
	switch {
	case amount == nil:
		return "-"
	case *amount > 0 && *amount < 0.01:
		return "<0.01 " + currency
	}
	return strconv.FormatFloat(*amount, 'f', 2, 64) + " " + currency
}

func cells(r client.UsageRow) []string {
	return []string{r.Key, strconv.FormatInt(r.Requests, 10), r.Charged.String(), r.Refused.String(), r.Saved.String(), r.Unit}
}
