package commands

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

// didYouMean ends a sentence about a name that does not exist.
func didYouMean(name string, names []string) string {
	if meant := config.Nearest(name, names); meant != "" {
		return "; did you mean " + meant + "?"
	}
	return ""
}

// patience is how long a shell may wait for names to complete a word with.
const patience = time.Second

// upstreams are the providers, and the accounts that have an upstream of their own.
func (a *app) upstreams(cmd *cobra.Command) []string {
	if a.readEnvironment(cmd.Root().PersistentFlags()) != nil { // the shell runs no other hook
		return nil
	}
	c, err := a.connect()
	if err != nil {
		return nil
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	answer, err := c.Breakers(ctx)
	if err != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(answer.Value.Breakers))
}

// completeUpstream completes the first word with what has a circuit breaker.
func (a *app) completeUpstream(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return a.upstreams(cmd), cobra.ShellCompDirectiveNoFileComp
}

// completeProvider completes the first word with the providers that there are.
func (a *app) completeProvider(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	names, directive := a.completeUpstream(cmd, args, "")
	return slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name, "/") }), directive
}

func (a *app) completeLimit(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	names, directive := a.completeProvider(cmd, args, "")
	if len(args) == 0 {
		names = append(names, client.Global, client.PerIP)
	}
	return names, directive
}
