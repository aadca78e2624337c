package commands

import (
	"encoding/csv"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

func (a *app) usage() *cobra.Command {
	var by, from, to, month string
	var asCSV bool
	cmd := &cobra.Command{
		Use: "usage", Short: "Show what was used of the providers' plans", Args: words(0, 0),
		Long: `usage shows what was used of the accounts that have a plan, of the last 30 days or of
other ones up to 400 days ago. Saved is what the cache has answered.`,
		Example: "  apiproxy usage --month --by account\n  apiproxy usage --month=2026-11 --csv > november.csv",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if month != "" {
				if from != "" || to != "" {
					return misuse("give --month, or --from and --to")
				}
				var err error
				if from, to, err = daysOf(month, time.Now().UTC()); err != nil {
					return err
				}
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			answer, err := c.Usage(cmd.Context(), by, from, to)
			if err != nil {
				return err
			}
			if asCSV {
				return a.writeCSV(answer.Value.Rows)
			}
			return a.show(answer.Text, func(t *table) {
				t.line("From %s to %s, UTC", answer.Value.From, answer.Value.To)
				head := []string{strings.ToUpper(by), "REQUESTS", "CHARGED", "REFUSED", "SAVED"}
				if by == "cost" {
					head = append(head, "RULE")
				}
				t.row(head...)
				for _, r := range answer.Value.Rows {
					t.row(append(cells(r), r.Rule)[:len(head)]...)
				}
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&by, "by", "day", "`WORD`: day, provider, account or cost")
	flags.StringVar(&month, "month", "", "a whole `MONTH`, such as 2026-11; without a value this one")
	flags.Lookup("month").NoOptDefVal = thisMonth
	flags.StringVar(&from, "from", "", "first `DAY`, such as 2026-12-01")
	flags.StringVar(&to, "to", "", "last `DAY`")
	flags.BoolVar(&asCSV, "csv", false, "write CSV")
	return cmd
}

const thisMonth = "this"

// daysOf are the first and the last day of a month; of the current one, those so far.
func daysOf(month string, now time.Time) (from, to string, err error) {
	first := time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, time.UTC)
	if month != thisMonth {
		if first, err = time.Parse("2006-01", month); err != nil {
			return "", "", misuse("--month %q: write it as %s", month, now.Format("2006-01"))
		}
	}
	last := first.AddDate(0, 1, -1)
	if last.After(now) {
		last = now
	}
	return first.Format(time.DateOnly), last.Format(time.DateOnly), nil
}

func cells(r client.UsageRow) []string {
	return []string{r.Key, strconv.FormatInt(r.Requests, 10), r.Charged.String(), r.Refused.String(), r.Saved.String()}
}

func (a *app) writeCSV(rows []client.UsageRow) error {
	out := csv.NewWriter(a.Out)
	lines := [][]string{{"key", "requests", "charged", "refused", "saved"}}
	for _, r := range rows {
		lines = append(lines, cells(r))
	}
	return out.WriteAll(lines)
}
