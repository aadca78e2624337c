package commands

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

func (a *app) config() *cobra.Command {
	cmd := &cobra.Command{Use: "config", Short: "View, change or roll back the configuration"}
	group(cmd)
	cmd.AddCommand(a.getConfig(), a.diff(), a.apply(), a.edit(), a.setConfig(), a.unsetConfig(), a.adopt(), a.history(), a.restore())
	return cmd
}

func (a *app) getConfig() *cobra.Command {
	var short bool
	cmd := &cobra.Command{
		Use: "get [REVISION]", Short: "Print the current configuration or an earlier revision as YAML (or JSON with -o json)", Args: words(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			text, revision, err := document(cmd.Context(), c, args)
			if err == nil && short {
				text, err = a.shorten(cmd.Context(), c, text, revision)
			}
			if err != nil {
				return err
			}
			if a.settings.output == "table" {
				a.settings.output = "yaml"
			}
			return a.show(text, nil)
		},
	}
	cmd.Flags().BoolVar(&short, "short", false, "print a compact form for version control: reference presets by name and omit defaults")
	return cmd
}

// document is the configuration in force, or the revision that args name.
func document(ctx context.Context, c *client.Client, args []string) (text []byte, revision uint64, err error) {
	if len(args) == 0 {
		current, err := c.Configuration(ctx)
		return current.Text, current.Revision, err
	}
	if revision, err = number(args[0]); err != nil {
		return nil, 0, err
	}
	old, err := c.Revision(ctx, revision)
	return old.Value.Config, revision, err
}

func number(word string) (uint64, error) {
	n, err := strconv.ParseUint(word, 10, 64)
	if err != nil {
		return 0, misuse("invalid revision number %q; see apiproxy config history", word)
	}
	return n, nil
}

// fileFlag adds -f.
func fileFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVarP(file, "file", "f", "", "complete configuration `FILE`, YAML or JSON; use - for standard input")
}

func (a *app) read(file string) ([]byte, error) {
	if file == "-" {
		return config.ReadText(a.In)
	}
	return config.ReadFile(file)
}

// configFile is a configuration as it is sent to the controller.
type configFile struct {
	text []byte
	// lines has the line of each warning in the user's file, by path. It is nil if text is that file.
	lines map[string]int
}

// send replaces the configuration in force with f.
func (f configFile) send(ctx context.Context, c *client.Client, ch client.Change) (client.Answer[client.Outcome], error) {
	done, err := c.Replace(ctx, f.text, ch)
	if f.lines != nil {
		for i, w := range done.Value.Warnings {
			done.Value.Warnings[i].Line = f.lines[w.Path]
		}
	}
	return done, err
}

// readConfig reads a configuration for the API, which knows no variables.
func (a *app) readConfig(file string) (configFile, error) {
	text, err := a.read(file)
	if err != nil {
		return configFile{}, err
	}
	variables := a.variablesOf(file)
	hasVariables := false
	doc, warnings, err := config.ParseFile(text, func(name string) (string, bool) {
		hasVariables = true
		return variables(name)
	})
	switch {
	case !hasVariables:
		return configFile{text: text}, nil // what is wrong with it, the controller says
	case err != nil: // The controller would blame the variables instead.
		return configFile{}, fmt.Errorf("%s:\n%w", file, err)
	}
	lines := map[string]int{}
	for _, w := range warnings {
		lines[w.Path] = w.Line
	}
	return configFile{text: doc.File(), lines: lines}, nil
}

func (a *app) diff() *cobra.Command {
	var file string
	var exitCode bool
	cmd := &cobra.Command{
		Use: "diff (-f FILE | REVISION)", Short: "Show what apply or restore would change", Args: words(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (file == "") == (len(args) == 0) {
				return misuse("specify either -f FILE or a revision")
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			var answer client.Answer[client.Outcome]
			if file != "" {
				f, err := a.readConfig(file)
				if err != nil {
					return err
				}
				answer, err = f.send(cmd.Context(), c, client.Change{DryRun: true})
				if err != nil {
					return err
				}
			} else {
				n, err := number(args[0])
				if err != nil {
					return err
				}
				answer, err = c.Restore(cmd.Context(), n, client.Change{DryRun: true})
				if err != nil {
					return err
				}
			}
			if err := a.showOutcome(answer, answer.Value.Changes, true); err != nil || !exitCode || answer.Value.Unchanged {
				return err
			}
			return end(Different)
		},
	}
	fileFlag(cmd, &file)
	cmd.Flags().BoolVar(&exitCode, "exit-code", false, "exit with code 7 if there are differences")
	return cmd
}

func (a *app) apply() *cobra.Command {
	var p publishing
	var file string
	var removeCallers bool
	cmd := &cobra.Command{
		Use: "apply -f FILE", Short: "Replace the configuration with a file and show the changes", Args: words(0, 0),
		Example: "  apiproxy config get --short > config.yaml\n  apiproxy config apply -f config.yaml --wait --reason \"raise the per-IP limit\"",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if file == "" {
				return misuse("specify the file with -f")
			}
			f, err := a.readConfig(file)
			if err != nil {
				return err
			}
			p.keepCallers = !removeCallers
			p.namesRemovals = true
			return a.replace(cmd.Context(), f, p)
		},
	}
	cmd.Flags().BoolVar(&removeCallers, "remove-callers", false, "allow a file that removes all existing callers")
	fileFlag(cmd, &file)
	p.flags(a, cmd)
	return cmd
}

func (a *app) replace(ctx context.Context, f configFile, p publishing) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	return a.publish(ctx, c, p, func(ch client.Change) (client.Answer[client.Outcome], error) { return f.send(ctx, c, ch) })
}

func (a *app) history() *cobra.Command {
	return &cobra.Command{
		Use: "history", Short: "List the last 64 revisions with author, time and reason", Args: words(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			answer, err := c.Revisions(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(answer.Text, func(t *table) {
				t.row("REVISION", "TIME", "AUTHOR", "REASON")
				for _, r := range answer.Value.Revisions {
					t.row(strconv.FormatUint(r.Revision, 10), r.Time.Local().Format(timeLayout), r.Author, r.Reason)
				}
			})
		},
	}
}

const timeLayout = "2006-01-02 15:04:05"

func (a *app) restore() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "restore REVISION", SuggestFor: []string{"rollback", "revert", "undo"},
		Short: "Roll back to an earlier configuration, as a new revision", Args: words(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := number(args[0])
			if err != nil {
				return err
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			return a.publish(cmd.Context(), c, p, func(ch client.Change) (client.Answer[client.Outcome], error) { return c.Restore(cmd.Context(), n, ch) })
		},
	}
	p.flags(a, cmd)
	return cmd
}
