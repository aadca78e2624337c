package commands

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

func (a *app) setConfig() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "set (PATH VALUE | PATH=VALUE...)", Short: "Change individual settings, such as a plan's limit", Args: words(1, maxFields),
		Long:    "PATH is the dot-separated path of a setting, and VALUE is YAML. PATH= without a value removes the setting.",
		Example: "  apiproxy config set plans.coingecko-basic.windows.month.limit 500k --wait\n  apiproxy config set proxy.cache_ttl=30s proxy.cache_size=128MiB",
		RunE: func(cmd *cobra.Command, args []string) error {
			if !strings.Contains(args[0], "=") {
				if len(args) != 2 || args[1] == "" {
					return misuse("expected PATH VALUE, or one or more PATH=VALUE; to remove a setting, use apiproxy config unset PATH")
				}
				args = []string{args[0] + "=" + args[1]}
			}
			fields, err := parseFields(args)
			if err != nil {
				return err
			}
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				err := checkRemovals(args)
				if err == nil {
					err = checkCallers(doc, fields)
				}
				if err != nil {
					return err
				}
				err = a.patch(cmd.Context(), c, p, revision, moveKeys(doc, fields))
				return withMissingName(err, doc, args)
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}

func (a *app) unsetConfig() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "unset PATH...", Short: "Reset individual settings to their preset or default values", Args: words(1, maxFields),
		Long:    "To remove a value inherited from a preset, use apiproxy config set PATH= instead.",
		Example: "  apiproxy config unset callers.backfill.budgets.coingecko.day --wait",
		RunE: func(cmd *cobra.Command, paths []string) error {
			var removals []string
			for _, path := range paths {
				if strings.Contains(path, "=") || slices.Contains(strings.Split(path, "."), "") {
					return misuse("expected paths without values, such as proxy.cache_ttl")
				}
				removals = append(removals, path+"=")
			}
			fields, err := parseFields(removals)
			if err != nil {
				return err
			}
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				doc, err := withPresets(cmd.Context(), c, doc, revision)
				if err != nil {
					return err
				}
				for _, path := range paths {
					err := a.returnToPreset(doc, fields, path)
					if err != nil {
						return err
					}
				}
				return a.patch(cmd.Context(), c, p, revision, fields)
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}

// returnToPreset changes a patch that removes a path, so that it sets the preset's value there, if there is one.
func (a *app) returnToPreset(doc *config.Document, patch object, path string) error {
	names := strings.Split(path, ".")
	if reachesIntoList(doc, names) {
		return misuse("%s is inside a list; set the whole list, or use apiproxy config edit. apiproxy callers remove CALLER/TOKEN removes a token", path)
	}
	value, differs := doc.PatchToPreset(names)
	if value == nil {
		if missing, hint := firstMissing(doc, names); missing != "" {
			return fmt.Errorf("%s is not set%s", missing, hint)
		}
		return nil
	}
	if !differs {
		a.warn("%s is inherited from its preset; to remove it, run apiproxy config set %[1]s=", path)
	}
	last := len(names) - 1
	for _, name := range names[:last] {
		patch, _ = patch[name].(object)
	}
	patch[names[last]] = value
	return nil
}

func reachesIntoList(doc *config.Document, names []string) bool {
	level := asObject(doc)
	for i, name := range names {
		_, isList := level[name].([]any)
		if strings.Contains(name, "[") || (isList && i < len(names)-1) {
			return true
		}
		level, _ = level[name].(object)
	}
	return false
}

// firstMissing is the shortest part of a path that the document lacks, with a hint; empty if none.
func firstMissing(doc *config.Document, names []string) (path, hint string) {
	level := asObject(doc)
	for i, name := range names {
		value, found := level[name]
		if !found {
			hint = didYouMean(name, slices.Sorted(maps.Keys(level)))
			if hint == "" {
				hint = "; see apiproxy config get"
			}
			return strings.Join(names[:i+1], "."), hint
		}
		level, _ = value.(object)
	}
	return "", ""
}

// withMissingName explains a refusal whose cause may be a misspelled name. The controller takes
// such a name for a new plan or provider, and only lists the fields that it lacks.
func withMissingName(err error, doc *config.Document, settings []string) error {
	refusal, ok := errors.AsType[*client.Error](err)
	if !ok || (refusal.Status != http.StatusBadRequest && refusal.Status != http.StatusUnprocessableEntity) {
		return err
	}
	for _, setting := range settings {
		path, _, _ := strings.Cut(setting, "=")
		names := strings.Split(path, ".")
		missing, hint := firstMissing(doc, names[:len(names)-1])
		if missing != "" && strings.Contains(err.Error(), missing+".") && !strings.Contains(err.Error(), path+":") {
			return errors.Join(fmt.Errorf("%s does not exist yet%s", missing, hint), err)
		}
	}
	return err
}

// checkRemovals finds unknown fields among those to remove, which a merge patch would ignore.
func checkRemovals(settings []string) error {
	removals := slices.DeleteFunc(slices.Clone(settings), func(s string) bool { return strings.Index(s, "=") < len(s)-1 })
	fields, err := parseFields(removals)
	if err != nil {
		return err
	}
	return config.Decode(encode(fields), "", &config.Document{})
}

// checkCallers refuses settings for a caller that does not exist and that no request could be from.
func checkCallers(doc *config.Document, patch object) error {
	callers, _ := patch["callers"].(object)
	for _, name := range slices.Sorted(maps.Keys(callers)) {
		fields, isLevel := callers[name].(object)
		if !isLevel || fields["tokens"] != nil || fields["addresses"] != nil {
			continue
		}
		err := checkCaller(doc, name)
		if err != nil {
			return err
		}
	}
	return nil
}
