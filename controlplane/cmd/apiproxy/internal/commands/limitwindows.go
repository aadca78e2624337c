package commands

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

// listedWindows is the part of the API's list of limits that the client has no fields for.
type listedWindows struct {
	Windows  []listedWindow
	Tightest []string
	PerUser  map[string]*listedUserLimit `json:"per_user"`

	MaxConcurrent map[string]int `json:"max_concurrent"`
}

type listedWindow struct {
	Name, Provider, Plan, Unit, Per string
	Limit, Burst                    json.Number
}

// note fills the last column of a limit's row.
func (l *listedWindows) note(name string, more ...string) string {
	if slices.Contains(l.Tightest, name) {
		more = append(more, "tightest rate")
	}
	return strings.Join(more, ", ")
}

// unit is the unit in which a provider's per_user counts.
func (l *listedWindows) unit(provider string) string {
	for _, w := range l.Windows {
		if w.Provider == provider {
			return w.Unit
		}
	}
	return "requests"
}

func allFlag(cmd *cobra.Command, all *bool) {
	cmd.Flags().BoolVar(all, "all", false, "change a window for all accounts that have its plan")
}

// changeWindow completes a change with the parts of a window's name, and publishes it.
func (a *app) changeWindow(ctx context.Context, p publishing, name string, w client.WindowChange) error {
	parts := strings.Split(name, "/")
	if len(parts) > 3 || slices.Contains(parts, "") {
		return misuse("expected PROVIDER/WINDOW or PROVIDER/ACCOUNT/WINDOW; apiproxy limits lists the names")
	}
	w.Provider = parts[0]
	w.Window = parts[len(parts)-1]
	if len(parts) == 3 {
		w.Account = parts[1]
	}
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	return a.publish(ctx, c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
		ch.Revision = 0 // A change of something else is no conflict.
		return c.ChangeWindow(ctx, w, ch)
	})
}
