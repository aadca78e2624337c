package commands

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

// publishing are the flags of what leads to a new revision.
type publishing struct {
	dryRun bool
	wait   time.Duration
	// keepCallers refuses a change that removes all callers: a file often predates "callers add".
	keepCallers bool
	// namesRemovals repeats the removed providers and callers at the end, where they are not overlooked.
	namesRemovals bool
	// addsKey checks that the nodes may send their keys, also without --wait.
	addsKey bool
}

var errRemovesCallers = errors.New("the file has no callers and would remove all existing callers, with their tokens and budgets; nothing was changed. " +
	"Copy them into the file from apiproxy config get, or add --remove-callers")

func removesCallers(d client.Difference) bool { return d.Path == "callers" && d.New == nil }

func (p *publishing) flags(a *app, cmd *cobra.Command) {
	a.because(cmd)
	cmd.Flags().BoolVar(&p.dryRun, "dry-run", false, "show the changes without applying them")
	waitFlag(cmd, &p.wait)
}

func waitFlag(cmd *cobra.Command, wait *time.Duration) {
	cmd.Flags().Var((*duration)(wait), "wait", "wait up to `TIME` (10s if no value is given) for all nodes to apply the change; exit code 6 on timeout")
	cmd.Flags().Lookup("wait").NoOptDefVal = "10s"
}

// publish asks what a change would change, makes it unless another revision has come
// in between, and says how far it is.
func (a *app) publish(ctx context.Context, c *client.Client, p publishing, change func(client.Change) (client.Answer[client.Outcome], error)) error {
	ch := client.Change{Reason: a.reason, DryRun: true}
	preview, err := change(ch)
	if err != nil {
		return err
	}
	if p.dryRun || preview.Value.Unchanged {
		return a.showOutcome(preview, preview.Value.Changes, p.dryRun)
	}
	if p.keepCallers && slices.ContainsFunc(preview.Value.Changes, removesCallers) {
		return errRemovesCallers
	}
	ch.DryRun, ch.Wait, ch.Revision = false, p.wait, preview.Revision
	done, err := change(ch)
	if err != nil {
		return err
	}
	if err := a.showOutcome(done, preview.Value.Changes, false); err != nil {
		return err
	}
	if p.namesRemovals {
		a.showRemovals(preview.Value.Changes, preview.Value.Revision)
	}
	if p.addsKey || p.wait > 0 {
		a.warnOfKeysNotPermitted(ctx, c, done.Value.Revision)
	}
	if len(done.Value.Pending) > 0 {
		return end(Incomplete)
	}
	return nil
}

func (a *app) showOutcome(answer client.Answer[client.Outcome], changes []client.Difference, dryRun bool) error {
	o := &answer.Value
	for _, w := range o.Warnings {
		a.warn("%s", w)
	}
	if o.MoreWarnings > 0 {
		a.warn("and %d more", o.MoreWarnings)
	}
	if o.OlderWarnings > 0 {
		a.warn("older warnings: %d; list them with apiproxy config get | apiproxy check -, and with --dry-run", o.OlderWarnings)
	}
	return a.show(answer.Text, func(t *table) {
		for _, c := range changes {
			rules := changedRules(c.Old, c.New)
			if len(rules) > 0 && value(c.Old) == value(c.New) {
				t.line("%s:", c.Path) // The lists differ only in the part that is cut off.
			} else {
				t.line("%s: %s -> %s", c.Path, value(c.Old), value(c.New))
			}
			for _, line := range rules {
				t.line("  %s", line)
			}
		}
		switch {
		case o.KeysReloaded:
			t.line("Reloaded the keys. The configuration is unchanged; revision %d is in force.", o.Revision)
		case o.Unchanged:
			t.line("Nothing changes; revision %d is in force.", o.Revision)
		case dryRun:
			t.line("Nothing was changed: this was a dry run; revision %d is in force.", o.Revision)
		case o.Nodes != nil:
			t.line("Revision %d is in force; %d of %d nodes run it.", o.Revision, o.Applied, *o.Nodes)
		default:
			t.line("Revision %d is in force.", o.Revision)
		}
		drawPending(t, o.Pending)
	})
}

func drawPending(t *table, pending []client.Pending) {
	for _, p := range pending {
		t.line("  not yet: %s (%s)", p.ID, p.Reason)
	}
}

const maxValue = 80 // bytes of a value that are shown; -o json has all

// value is a value of the configuration in a line.
func value(raw json.RawMessage) string {
	if raw == nil {
		return "(absent)"
	}
	if len(raw) > maxValue {
		return strings.ToValidUTF8(string(raw[:maxValue]), "") + "..."
	}
	return strings.Trim(string(raw), `"`)
}
