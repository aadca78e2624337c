package commands

import (
	"cmp"
	"encoding/json"
	"errors"

	"github.com/spf13/cobra"
)

func (a *app) notify() *cobra.Command {
	cmd := &cobra.Command{Use: "notify", Short: "Test notification webhooks"}
	group(cmd)
	cmd.AddCommand(&cobra.Command{
		Use: "test", Short: "Send a test notification from the leader to each webhook", Args: words(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			result, err := c.TestWebhooks(cmd.Context())
			if err != nil {
				return err
			}
			if len(result.Value.Webhooks) == 0 {
				return errors.New("no webhook is configured; add notify: [{url_env: NAME}]")
			}
			// The type of client.Deliveries is fixed, and has no notes.
			var notes struct{ Webhooks []struct{ Note string } }
			if err := json.Unmarshal(result.Text, &notes); err != nil {
				return err
			}
			err = a.show(result.Text, func(t *table) {
				t.row("WEBHOOK", "RESULT")
				for i, d := range result.Value.Webhooks {
					outcome := cmp.Or(d.Error, "delivered")
					if note := notes.Webhooks[i].Note; note != "" {
						outcome = "accepted: " + note
					}
					t.row(d.Webhook, outcome)
				}
			})
			for _, d := range result.Value.Webhooks {
				if err == nil && !d.Delivered {
					return end(Failed)
				}
			}
			return err
		},
	})
	return cmd
}
