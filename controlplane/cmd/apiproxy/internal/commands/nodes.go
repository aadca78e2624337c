package commands

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/status"
)

func (a *app) nodes() *cobra.Command {
	cmd := &cobra.Command{
		Use: "nodes", Short: "List the nodes; drain, resume or forget a node",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			answer, err := c.Nodes(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(answer.Text, func(t *table) {
				var nodes []status.Node
				for _, n := range answer.Value.Nodes {
					nodes = append(nodes, n.Node)
				}
				drawNodes(t, slices.Concat(glance.Nodes(nodes)))
			})
		},
	}
	group(cmd)
	restored := &cobra.Command{
		Use: "forget-restored", Short: "After a restore, confirm that the backup's nodes are dead and its usage totals are complete", Args: words(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			response, err := c.ForgetRestored(cmd.Context(), a.reason)
			if err != nil {
				return err
			}
			return a.show(response.Text, func(t *table) {
				t.line("%d nodes are gone; their shares are free. Units that the backup shows as unaccounted remain so.", len(response.Value.Nodes))
				t.line("What they spent after the backup is only estimated. Enter the provider's figures with apiproxy accounts used.")
			})
		},
	}
	a.because(restored)
	node := func(id string) client.Holder { return client.Holder{Node: id} }
	cmd.AddCommand(a.forgetNodes(), restored,
		a.suspend(client.Drain, "ID", "Drain a node, so that load balancers stop sending it requests",
			"drain makes the node's /ready return 503, so that load balancers stop sending it requests.\nIt still serves requests that reach it. It stays drained until you resume it, even after a restart.", node),
		a.suspend(client.Resume, "ID", "Bring a node back into service", "", node))
	return cmd
}

func (a *app) cache() *cobra.Command {
	cmd := &cobra.Command{Use: "cache", Short: "Manage the response cache"}
	group(cmd)
	var p client.Purge
	var all bool
	purge := &cobra.Command{
		Use: "purge [PROVIDER]", Short: "Purge cached responses on all nodes", Args: words(0, 1), ValidArgsFunction: a.completeProvider,
		Long: `purge removes cached responses on all nodes, by provider, by path prefix (--prefix) or
by exact path and query (--exact). Specify paths as clients send them, including the
provider's prefix.`,
		Example: "  apiproxy cache purge coingecko --prefix /coingecko/api/v3/simple/\n  apiproxy cache purge --all",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				p.Provider = args[0]
			}
			if all == (p != client.Purge{}) {
				return misuse("specify what to purge: a provider, --prefix or --exact, or --all by itself")
			}
			if all {
				p.Prefix = "/"
			}
			return a.purge(cmd, p)
		},
	}
	purge.Flags().StringVar(&p.Prefix, "prefix", "", "`PATH` prefix to purge, which may include a query")
	purge.Flags().StringVar(&p.Exact, "exact", "", "exact `PATH` and query to purge")
	purge.Flags().BoolVar(&all, "all", false, "purge the entire cache")
	a.because(purge)
	cmd.AddCommand(purge)
	return cmd
}

func (a *app) purge(cmd *cobra.Command, p client.Purge) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	answer, err := c.Purge(cmd.Context(), p, a.reason)
	if err != nil {
		return err
	}
	purged := &answer.Value
	if purged.Entries == 0 && strings.Contains(p.Prefix+p.Exact, "*") {
		a.warn("nothing was removed, and a * is taken literally; to purge all paths that begin alike, give --prefix the part before the *")
	}
	if err := a.show(answer.Text, func(t *table) {
		t.line("%d cached responses were removed; %d of %d nodes have purged.", purged.Entries, purged.Acknowledged, purged.Nodes)
		drawPending(t, purged.Pending)
	}); err != nil || len(purged.Pending) == 0 {
		return err
	}
	return end(Incomplete)
}
