package commands

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/shared/explain"
)

func (a *app) explain() *cobra.Command {
	var q explain.Question
	cmd := &cobra.Command{
		Use: "explain REQUEST_ID | TARGET", Short: "Explain the response to a request, or preview a request without sending it", Args: words(1, 1),
		Long: `explain REQUEST_ID shows why a request got its response: the result at each rate limit,
the cache, the accounts, the circuit breaker and the provider. The ID is in the
X-Proxy-Request-ID response header, in the proxy's error responses, and in access.log.
Each node keeps the last 500 requests of each error type, recording at most 100 per
second, and samples 1 in 128 of the other requests.

explain TARGET shows how a request would be handled now. TARGET is a proxy URL, or a
path and query. Nothing is sent to the provider, and no quota is used.`,
		Example: "  apiproxy explain 4f1c2a9be07d5d3e8a6b90c1d2e3f405\n  apiproxy explain /zerion/v1/chains -H 'Accept: application/json' --from 203.0.113.7",
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Target = withoutOrigin(args[0]); strings.HasPrefix(q.Target, "/") {
				return a.preview(cmd, q)
			}
			for _, name := range []string{"method", "header", "data", "from", "node"} {
				if cmd.Flags().Changed(name) {
					return misuse("--%s applies only to a TARGET, which begins with /", name)
				}
			}
			return a.explainID(cmd, args[0])
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&q.Method, "method", "X", "", "HTTP `METHOD`; default: GET, or POST with --data")
	flags.StringArrayVarP(&q.Fields, "header", "H", nil, "request header as `'NAME: VALUE'`; may be repeated")
	flags.StringVarP(&q.Body, "data", "d", "", "request `BODY`; determines the cost and cache key of JSON-RPC calls")
	flags.StringVar(&q.From, "from", "", "client IP `ADDRESS`; default: 127.0.0.1")
	flags.StringVar(&q.Node, "node", "", "`ID` of the node to query; default: any")
	return cmd
}

var origin = regexp.MustCompile(`^(?i:https?://[^/?#]*/?|(?:localhost|[\w.-]+:\d+)/)`)

// withoutOrigin turns a URL into its path and query, and leaves other words alone.
func withoutOrigin(word string) string { return origin.ReplaceAllLiteralString(word, "/") }

func (a *app) explainID(cmd *cobra.Command, id string) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	answer, err := c.Explain(cmd.Context(), id)
	if err != nil {
		return err
	}
	return a.show(answer.Text, func(t *table) {
		for i := range answer.Value.Requests {
			if i > 0 {
				t.line("")
			}
			drawExplained(t, &answer.Value.Requests[i])
		}
		if silent := answer.Value.Silent; len(silent) > 0 {
			t.line("")
			t.line("These nodes did not respond: %s.", strings.Join(silent, ", "))
		}
	})
}

func (a *app) preview(cmd *cobra.Command, q explain.Question) error {
	if q.Method == "" && q.Body != "" {
		q.Method = "POST"
	}
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	answer, err := c.Preview(cmd.Context(), q)
	if err != nil {
		return err
	}
	return a.show(answer.Text, func(t *table) { drawExplained(t, &answer.Value) })
}

func drawExplained(t *table, r *explain.Request) {
	t.line("%s %s from %s, on %s", r.Method, r.Path, cmp.Or(r.Client, "nowhere"), r.Node)
	status := strings.TrimSpace(fmt.Sprint(r.Status, " ", r.ErrorType))
	switch latency := time.Duration(r.Latency * float64(time.Millisecond)); {
	case r.RequestID != "":
		t.line("returned %s at %s, after %s", status, r.Time.Local().Format(timeLayout), latency.Round(10*time.Microsecond))
	case r.Status != 0:
		t.line("would return %s", status)
	}
	t.line("")
	t.line("Why: %s.", strings.TrimSuffix(r.Cause, "."))
	t.line("")
	for _, s := range r.Said {
		t.row(s.By, s.Text)
	}
}
