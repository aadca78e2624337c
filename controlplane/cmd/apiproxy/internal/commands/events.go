package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

func (a *app) events() *cobra.Command {
	var follow bool
	var since time.Duration
	cmd := &cobra.Command{
		Use: "events", Short: "Show recent cluster events: circuit breakers, revisions, nodes and limits", Args: words(0, 0),
		Long: `events prints the controller's most recent events (up to 256), one per line.
With -f it also streams new events. With -o json each line is a JSON object.`,
		Example: "  apiproxy events -f --since 10m\n  apiproxy events -o json | jq 'select(.event == \"breaker\")'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			from := time.Time{}
			if since > 0 {
				from = time.Now().Add(-since)
			}
			return a.printEvents(cmd.Context(), c, follow, from)
		},
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new events, until Ctrl-C")
	cmd.Flags().Var((*duration)(&since), "since", "show only events newer than `TIME`, such as 10m")
	return cmd
}

const reconnect = 2 * time.Second

// printEvents follows a controller also over its restart.
func (a *app) printEvents(ctx context.Context, c *client.Client, follow bool, from time.Time) error {
	var last uint64
	for connected := false; ; {
		err := c.Events(ctx, last, follow, func(e client.Event) error {
			connected, last = true, e.ID
			return a.printEvent(e, from)
		})
		if ctx.Err() != nil {
			return nil
		}
		lost := errors.Is(err, client.ErrStreamEnded) || connected && errors.Is(err, client.ErrUnreachable)
		if !follow || !lost {
			return err
		}
		a.warn("%v; retrying", err)
		connected = true
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(reconnect):
		}
	}
}

func (a *app) printEvent(e client.Event, from time.Time) error {
	var at struct{ Time time.Time }
	if err := json.Unmarshal(e.Data, &at); err != nil {
		return fmt.Errorf("cannot decode event %d: %w", e.ID, err)
	}
	if at.Time.Before(from) {
		return nil
	}
	var err error
	switch a.settings.output {
	case "json":
		_, err = fmt.Fprintf(a.Out, "%s\n", encode(e))
	case "yaml":
		var text []byte
		if text, err = toYAML(encode(e)); err == nil {
			_, err = fmt.Fprintf(a.Out, "---\n%s", text)
		}
	default:
		_, err = fmt.Fprintln(a.Out, printable(at.Time.Local().Format(timeLayout)+"  "+e.Name+"  "+fields(e.Data)))
	}
	return err
}

// fields are the fields of an event but its time, in their order, as name=value.
func fields(data []byte) string {
	var words []string
	tokens := json.NewDecoder(bytes.NewReader(data))
	_, _ = tokens.Token() // {
	for tokens.More() {
		name, err := tokens.Token()
		var value json.RawMessage
		if err != nil || tokens.Decode(&value) != nil {
			break
		}
		text := string(value)
		if plain := strings.Trim(text, `"`); !strings.ContainsAny(plain, " \\\"") && plain != "" {
			text = plain
		}
		if name != "time" && text != `""` {
			words = append(words, fmt.Sprint(name, "=", text))
		}
	}
	return strings.Join(words, " ")
}
