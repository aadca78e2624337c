package commands

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

// shownChanges is how many values a row has. The JSON output has all of them.
const shownChanges = 3

// auditEntry has the fields that client.Audits cannot gain, because its type is released.
type auditEntry struct {
	Time                                        time.Time
	Author, Token, Method, Path, Result, Reason string
	Changes                                     []client.Difference
	Omitted                                     int `json:"omitted_changes"`
}

func (a *app) audit() *cobra.Command {
	return &cobra.Command{
		Use: "audit", Short: "Show the audit log", Args: words(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			response, err := c.Audits(cmd.Context())
			if err != nil {
				return err
			}
			var audit struct{ Entries []auditEntry }
			if err := json.Unmarshal(response.Text, &audit); err != nil {
				return err
			}
			return a.show(response.Text, func(t *table) {
				t.row("TIME", "AUTHOR", "RESULT", "CHANGE", "REASON", "TOKEN", "VALUES")
				for _, e := range audit.Entries {
					t.row(e.Time.Local().Format(timeLayout), e.Author, e.Result, e.Method+" "+e.Path, e.Reason, e.Token, e.values())
				}
			})
		},
	}
}

func (e auditEntry) values() string {
	var parts []string
	for _, d := range e.Changes[:min(len(e.Changes), shownChanges)] {
		parts = append(parts, d.Path+": "+cmp.Or(string(d.Old), "(absent)")+" -> "+cmp.Or(string(d.New), "(absent)"))
	}
	if more := len(e.Changes) - len(parts) + e.Omitted; more > 0 {
		parts = append(parts, fmt.Sprintf("%d more", more))
	}
	return strings.Join(parts, "; ")
}
