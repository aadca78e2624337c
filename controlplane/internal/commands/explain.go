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
		Long: `explain REQUEST_ID says why a request got its response: what each limit, the
cache, the accounts, the breaker and the provider have said. The id is in the response's
X-Proxy-Request-ID, in the body of a refusal, and in access.log. Each node remembers
500 requests of each error type, at most 100 of a second, and one of 128 others.

explain TARGET, a URL of the proxy or its path and query, says how such a request would be
handled now. Nothing is sent to the provider, and nothing is charged.`,
		Example: "  apiproxy explain 4f1c2a9be07d5d3e8a6b90c1d2e3f405\n  apiproxy explain /zerion/v1/chains -H 'Accept: application/json' --from 203.0.113.7",
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Target = withoutOrigin(args[0]); strings.HasPrefix(q.Target, "/") {
				return a.preview(cmd, q)
			}
			for _, name := range []string{"method", "header", "data", "from", "node"} {
				if cmd.Flags().Changed(name) {
					return misuse("--%s is for a TARGET, which begins with /", name)
				}
			}
			return a.explainID(cmd, args[0])
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&q.Method, "method", "X", "", "`METHOD` of the request; default: GET, with --data POST")
	flags.StringArrayVarP(&q.Fields, "header", "H", nil, "header field as `'NAME: VALUE'`; may be repeated")
	flags.StringVarP(&q.Body, "data", "d", "", "`BODY` of the request; JSON-RPC calls are priced and cached by it")
	flags.StringVar(&q.From, "from", "", "`ADDRESS` of the caller; default: 127.0.0.1")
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
