package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

func (a *app) edit() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "edit", Short: "Change the configuration in your editor (VISUAL or EDITOR)", Args: words(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			text, revision, err := document(cmd.Context(), c, nil)
			if err != nil {
				return err
			}
			before, err := toYAML(text)
			if err != nil {
				return err
			}
			after, file, err := a.inEditor(cmd.Context(), before)
			if err != nil {
				return err
			}
			if bytes.Equal(before, after) {
				return errors.Join(os.Remove(file), a.show(encode(map[string]any{"revision": revision, "unchanged": true}), func(t *table) {
					t.line("Nothing changes; revision %d is in force.", revision)
				}))
			}
			err = a.publish(cmd.Context(), c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
				ch.Revision = revision // what was shown in the editor
				return c.Replace(cmd.Context(), after, ch)
			})
			if err != nil && !errors.Is(err, errQuiet) {
				return fmt.Errorf("%w\nYour edits are saved in %s; fix the file, then run apiproxy config apply -f %[2]s", err, file)
			}
			return errors.Join(err, os.Remove(file))
		},
	}
	p.flags(a, cmd)
	return cmd
}

// inEditor lets the user change a text, and returns it with the file that has it.
func (a *app) inEditor(ctx context.Context, text []byte) (changed []byte, file string, err error) {
	f, err := os.CreateTemp("", "apiproxy-*.yaml") // for the user alone
	if err != nil {
		return nil, "", err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, "", err
	}
	editor := "vi"
	for _, name := range []string{"EDITOR", "VISUAL"} { // the last one wins
		if value, _ := a.Lookup(name); value != "" {
			editor = value
		}
	}
	// The variable may have arguments of its own, as in "code --wait".
	cmd := exec.CommandContext(ctx, "sh", "-c", editor+` "$1"`, "sh", f.Name())
	cmd.Stdin, cmd.Stdout, cmd.Stderr = a.In, a.Out, a.Err
	if err := cmd.Run(); err != nil {
		return nil, "", fmt.Errorf("the editor %s failed, and nothing was changed: %w", editor, err)
	}
	changed, err = os.ReadFile(f.Name())
	return changed, f.Name(), err
}
