package commands

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

func checkCaller(doc *config.Document, name string) error {
	if doc.Callers[name] != nil || name == config.Anonymous {
		return nil
	}
	if strings.Contains(name, config.TokenPrefix) {
		return misuse("expected a caller name, not a token; see apiproxy callers list")
	}
	hint := didYouMean(name, slices.Sorted(maps.Keys(doc.Callers)))
	return fmt.Errorf("unknown caller %q%s", name, cmp.Or(hint, "; create it with apiproxy callers add"))
}

func (a *app) setCaller() *cobra.Command {
	var p publishing
	var given callerFlags
	cmd := &cobra.Command{
		Use: "set CALLER [FIELD=VALUE]...", Short: "Change a caller's settings, keeping its tokens", Args: cobra.MatchAll(words(1, maxFields), namesCaller),
		Long:    "Accepts the same flags as callers add. FIELD is any caller setting. VALUE is YAML; an empty value removes the field.",
		Example: "  apiproxy callers set checkout --priority high --wait\n  apiproxy callers set support 'deny.openai=[{path: /files*}]'",
		RunE: func(cmd *cobra.Command, args []string) error {
			fields, err := parseFields(args[1:])
			if err != nil {
				return err
			}
			settings, err := given.settings(cmd)
			if err != nil {
				return err
			}
			fields = overridden(asObject(settings), fields)
			if len(fields) == 0 {
				return misuse("specify what to change, such as --priority high; see apiproxy callers set --help")
			}
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				err := checkCaller(doc, args[0])
				if err != nil {
					return err
				}
				return a.patch(cmd.Context(), c, p, revision, object{"callers": object{args[0]: fields}})
			})
		},
	}
	given.add(cmd)
	p.flags(a, cmd)
	return cmd
}

func (a *app) setBudget() *cobra.Command {
	var p publishing
	var warnAt []string
	var enforce bool
	cmd := &cobra.Command{
		Use: "set CALLER/PROVIDER WINDOW UNITS", Short: "Set the limit of a budget's window, or add the window", Args: words(3, 3),
		Long:    "WINDOW is a window name from apiproxy budgets, or a period such as month, day or 10s.\nAn existing window with that period is updated and keeps its usage; otherwise a window is added.",
		Example: "  apiproxy budgets set backfill/alchemy month 5M --warn 80% --wait",
		RunE: func(cmd *cobra.Command, args []string) error {
			caller, provider, _ := strings.Cut(args[0], "/")
			if caller == "" || provider == "" || args[1] == "" || args[2] == "" {
				return misuse("expected CALLER/PROVIDER WINDOW UNITS, such as backfill/alchemy month 5M")
			}
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				err := cmp.Or(checkCaller(doc, caller), checkProvider(doc, provider))
				if err != nil {
					return err
				}
				name, window, err := budgetWindowPatch(cmp.Or(doc.Callers[caller], &config.Caller{}).Budgets[provider], args[1])
				if err != nil {
					return err
				}
				window["limit"] = numberOrText(args[2])
				if len(warnAt) > 0 {
					window["warn_at"] = warnAt
				}
				if cmd.Flags().Changed("enforce") {
					window["enforce"] = enforce
				}
				budgets := object{provider: object{name: window}}
				return a.patch(cmd.Context(), c, p, revision, object{"callers": object{caller: object{"budgets": budgets}}})
			})
		},
	}
	cmd.Flags().StringSliceVar(&warnAt, "warn", nil, "`PERCENT` of the limit, such as 80%, that triggers a notification, repeatable")
	cmd.Flags().BoolVar(&enforce, "enforce", true, "reject requests over the limit; with --enforce=false they are only counted")
	p.flags(a, cmd)
	return cmd
}

// budgetWindowPatch finds the window that a word means: the one with that name, or else the one
// with that length, or else a new one.
func budgetWindowPatch(windows map[string]config.PlanWindow, word string) (name string, patch object, err error) {
	if _, exists := windows[word]; exists {
		return word, object{}, nil
	}
	name, per := windowOf(word)
	switch names := windowsPer(windows, per); len(names) {
	case 0:
		return name, object{"per": per}, nil
	case 1:
		return names[0], object{}, nil
	default:
		return "", nil, fmt.Errorf("several windows have that period; specify one by name: %s", strings.Join(names, ", "))
	}
}

// windowsPer names the windows of a length, however that is spelled.
func windowsPer(windows map[string]config.PlanWindow, length string) []string {
	var per config.Per
	err := config.Decode(encode(length), "", &per)
	if err != nil {
		return nil // The controller explains what is wrong with the length.
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(windows)), func(name string) bool { return windows[name].Per.Length() != per.Length() })
}
