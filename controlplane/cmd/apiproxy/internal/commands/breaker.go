package commands

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

func (a *app) breaker() *cobra.Command {
	cmd := &cobra.Command{
		Use: "breaker", Short: "Show the circuit breakers; trip or reset one, or return it to automatic mode",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			answer, err := c.Breakers(cmd.Context())
			if err != nil {
				return err
			}
			var list struct{ Breakers map[string]listedBreaker }
			if err := json.Unmarshal(answer.Text, &list); err != nil {
				return err
			}
			return a.show(answer.Text, func(t *table) { drawBreakers(t, list.Breakers) })
		},
	}
	group(cmd)
	var ttl time.Duration
	trip := a.order(client.Trip, "Force a circuit breaker open, so that no requests are sent to the provider", &ttl)
	trip.Example = "  apiproxy breaker trip zerion --for 10m --reason maintenance"
	trip.Flags().Var((*duration)(&ttl), "for", "`TIME` to hold the breaker open; default: until reset or auto")
	cmd.AddCommand(trip,
		a.order(client.Reset, "Close a circuit breaker and return it to automatic mode", new(time.Duration)),
		a.order(client.Auto, "Return a forced-open circuit breaker to automatic mode, starting with probe requests", new(time.Duration)))
	return cmd
}

func (a *app) order(order, short string, ttl *time.Duration) *cobra.Command {
	cmd := &cobra.Command{
		Use: order + " PROVIDER", Short: short, Args: words(1, 1), ValidArgsFunction: a.completeUpstream,
		RunE: func(cmd *cobra.Command, args []string) error {
			if *ttl < 0 {
				return misuse(negativeTTL, *ttl)
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			answer, err := c.Order(cmd.Context(), args[0], order, a.reason, *ttl)
			if err != nil {
				return err
			}
			return a.show(answer.Text, func(t *table) { drawBreakers(t, map[string]listedBreaker{args[0]: {Breaker: answer.Value}}) })
		},
	}
	a.because(cmd)
	return cmd
}

// listedBreaker has the routes beside status.Breaker. Only the list of breakers has them.
type listedBreaker struct {
	status.Breaker
	FailingRoutes []string `json:"failing_routes"`
}

func drawBreakers(t *table, breakers map[string]listedBreaker) {
	t.row("PROVIDER", "BREAKER", "FAILURES", "REASON")
	for _, name := range slices.Sorted(maps.Keys(breakers)) {
		b := breakers[name]
		reason := ""
		if b.Forced != nil {
			reason = b.Forced.Reason
		} else if len(b.FailingRoutes) > 0 {
			reason = "failing routes: " + strings.Join(b.FailingRoutes, ", ")
		}
		t.row(name, breakerWords(b.Breaker), strconv.Itoa(b.Failures), reason)
	}
}
