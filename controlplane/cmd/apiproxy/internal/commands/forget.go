package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

func (a *app) forgetNodes() *cobra.Command {
	var allGone bool
	cmd := &cobra.Command{
		Use: "forget ID...", Short: "Confirm that unresponsive nodes are dead and release their shares of the limits",
		Example: "  apiproxy nodes forget node-2 node-5\n  apiproxy nodes forget --gone",
		RunE: func(cmd *cobra.Command, ids []string) error {
			if allGone == (len(ids) > 0) {
				return misuse("write the ids of the nodes, or --gone by itself; see %s --help", cmd.CommandPath())
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			if allGone {
				return a.forgetGone(cmd.Context(), c)
			}
			return a.forgetEach(cmd.Context(), c, ids)
		},
	}
	cmd.Flags().BoolVar(&allGone, "gone", false, "forget all nodes that are gone")
	a.because(cmd)
	return cmd
}

func (a *app) forgetGone(ctx context.Context, c *client.Client) error {
	response, err := c.Status(ctx)
	if err != nil {
		return err
	}
	ids := goneNodes(&response.Value)
	if len(ids) == 0 {
		a.warn("no node is gone")
	}
	return a.forgetEach(ctx, c, ids)
}

// goneNodes lists the nodes that are gone without a clean stop, and those whose share of a period is withheld. Such a
// share outlasts its node's place in the list, and the node may be back with an empty disk.
func goneNodes(doc *status.Document) (ids []string) {
	for _, n := range doc.Nodes {
		if n.State == status.Gone && !n.Left {
			ids = append(ids, n.ID)
		}
	}
	for _, w := range doc.Withheld {
		if w.Units > 0 {
			ids = append(ids, w.Node)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// forgetEach goes on after a node that the controller refuses, such as one that has just come back.
func (a *app) forgetEach(ctx context.Context, c *client.Client, ids []string) error {
	refused := 0
	for _, id := range ids {
		err := a.forget(ctx, c, id)
		if _, isRefused := errors.AsType[*client.Error](err); len(ids) == 1 || (err != nil && !isRefused) {
			return err
		}
		if err != nil {
			a.warn("%s: %v", id, err)
			refused++
		}
	}
	if refused > 0 {
		return fmt.Errorf("%d of %d nodes were not forgotten", refused, len(ids))
	}
	return nil
}

func (a *app) forget(ctx context.Context, c *client.Client, id string) error {
	response, err := c.Forget(ctx, id, a.reason)
	if err != nil {
		return err
	}
	return a.show(response.Text, func(t *table) {
		if response.Value.State != status.Gone {
			t.line("%s keeps running; the shares that were lost with its earlier disk are free.", response.Value.ID)
			return
		}
		t.line("%s is gone; the others get its share.", response.Value.ID)
	})
}
