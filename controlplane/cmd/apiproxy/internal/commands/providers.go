package commands

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

const fieldWords = `FIELD is the dot-separated path of a provider setting. VALUE is YAML; an empty value
removes the field. API keys are referenced by environment variable or file on the nodes.`

const maxFields = 64

func (a *app) providers() *cobra.Command {
	var catalog bool
	list := func(cmd *cobra.Command, _ []string) error {
		if catalog {
			return a.showCatalog()
		}
		return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, _ uint64) error {
			return a.listProviders(cmd.Context(), c, doc)
		})
	}
	cmd := &cobra.Command{Use: "providers", Short: "Show the providers; add, change, test or remove one", RunE: list}
	group(cmd)
	listing := &cobra.Command{Use: "list", Short: "List the configured providers or the built-in presets", Args: words(0, 0), RunE: list}
	listing.Flags().BoolVar(&catalog, "catalog", false, "list the built-in presets; works offline")
	cmd.AddCommand(listing, a.addProvider(), a.setProvider(), a.removeProvider(), a.testProvider())
	return cmd
}

// withConfig calls do with the configuration in force and its revision.
func (a *app) withConfig(ctx context.Context, do func(*client.Client, *config.Document, uint64) error) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	text, revision, err := document(ctx, c, nil)
	if err != nil {
		return err
	}
	doc, err := parseRevision(text)
	if err != nil {
		return err
	}
	return do(c, doc, revision)
}

func parseRevision(text []byte) (*config.Document, error) {
	doc, _, err := config.ParsePublished(text)
	if err != nil {
		return nil, fmt.Errorf("this version of apiproxy cannot parse the configuration; use the same version as the controller: %w", err)
	}
	return doc, nil
}

func checkProvider(doc *config.Document, name string) error {
	if _, exists := doc.Providers[name]; exists {
		return nil
	}
	hint := didYouMean(name, slices.Sorted(maps.Keys(doc.Providers)))
	return fmt.Errorf("unknown provider %q%s", name, cmp.Or(hint, "; see apiproxy providers list"))
}

func (a *app) listProviders(ctx context.Context, c *client.Client, doc *config.Document) error {
	state, err := c.Status(ctx)
	if err != nil {
		return err
	}
	return a.show(encode(map[string]any{"providers": doc.Providers}), func(t *table) {
		t.row("PROVIDER", "PREFIX", "PLAN", "KEY", "UPSTREAM")
		for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
			p := doc.Providers[name]
			key := cmp.Or(keyPlace(&p), "-")
			if p.Accounts != nil {
				key = "by account"
			}
			if credential := state.Value.Providers[name].Credential; credential != "" && credential != status.KeyOK {
				key += " (" + credential + ")"
			}
			t.row(name, p.Prefix, cmp.Or(p.Plan, "-"), key, p.Upstream)
		}
	})
}

func (a *app) addProvider() *cobra.Command {
	p := publishing{addsKey: true}
	var like, network string
	cmd := &cobra.Command{
		Use: "add NAME [FIELD=VALUE]...", Short: "Add a provider from a preset or with a custom upstream", Args: words(1, maxFields),
		Long: "If NAME is a preset and preset= is omitted, the provider uses that preset and is named after its vendor.\n" +
			"--like copies another provider with a different host; the two share accounts and quotas.\n" + fieldWords,
		Example: "  apiproxy providers add github-token\n  apiproxy providers add prices preset=coingecko-demo auth.value_env=PRICES_KEY\n" +
			"  apiproxy providers add base --like alchemy --network base-mainnet\n" +
			"  apiproxy providers add weather upstream=https://api.example.com auth.type=bearer auth.value_env=WEATHER_KEY",
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			fields, err := parseFields(args[1:])
			if err != nil {
				return err
			}
			switch {
			case like == "" && network != "":
				return misuse("--network requires --like PROVIDER, the provider whose accounts are shared")
			case like != "" && fields["preset"] != nil:
				return misuse("use either --like or preset, not both")
			case like != "" && (network == "") == (fields["upstream"] == nil):
				return misuse("--like needs either --network, such as base-mainnet, or upstream=URL")
			case like == "" && fields["preset"] == nil:
				if fields["upstream"] == nil { // With a URL, coingecko_demo is a name of the user's own.
					name = cleanPreset(name)
				}
				if err := checkPreset(name); err == nil {
					fields["preset"], name = name, vendorOf(name)
				} else if fields["upstream"] == nil {
					return misuse("specify preset=NAME or upstream=URL, or use a preset as the name: %w", err)
				}
			}
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				if _, exists := doc.Providers[name]; exists {
					return fmt.Errorf("the provider %s already exists; change it with apiproxy providers set, or add another with NAME preset=PRESET", name)
				}
				patch := object{"providers": object{name: fields}}
				if like != "" {
					patch, err = a.likePatch(doc, name, like, network, fields)
				}
				if err != nil {
					return err
				}
				err = a.patch(cmd.Context(), c, p, revision, patch)
				if err == nil && !p.dryRun {
					a.warnOfMissingKey(cmd.Context(), c, name)
				}
				return err
			})
		},
	}
	cmd.Flags().StringVar(&like, "like", "", "`PROVIDER` whose settings are copied and whose accounts are shared")
	cmd.Flags().StringVar(&network, "network", "", "network `NAME`, such as base-mainnet; replaces the first DNS label of the --like provider's host")
	_ = cmd.RegisterFlagCompletionFunc("like", func(cmd *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		return a.completeProvider(cmd, nil, begun)
	}) // it fails only for an unknown flag
	p.flags(a, cmd)
	return cmd
}

func (a *app) setProvider() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "set NAME FIELD=VALUE...", Short: "Change a provider's settings", Args: words(2, maxFields), Long: fieldWords,
		Example: "  apiproxy providers set coingecko preset=coingecko-analyst max_wait=10s --wait", ValidArgsFunction: a.completeProvider,
		RunE: func(cmd *cobra.Command, args []string) error {
			fields, err := parseFields(args[1:])
			if err != nil {
				return err
			}
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				if err := checkProvider(doc, args[0]); err != nil {
					return err
				}
				return a.patch(cmd.Context(), c, p, revision, moveKeys(doc, setPatch(doc, args[0], fields)))
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}

func (a *app) removeProvider() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove a provider and its rate limit", Args: words(1, 1), ValidArgsFunction: a.completeProvider,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				if err := checkProvider(doc, args[0]); err != nil {
					return err
				}
				gone := object{args[0]: nil}
				return a.patch(cmd.Context(), c, p, revision, object{"providers": gone, "rate_limit": object{"per_provider": gone}})
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}

// object is a level of a merge patch.
type object = map[string]any

func (a *app) patch(ctx context.Context, c *client.Client, p publishing, revision uint64, patch object) error {
	return a.publish(ctx, c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
		ch.Revision = revision // the one in which the name was looked up
		return c.Patch(ctx, encode(patch), ch)
	})
}

// parseFields repeats no word in its errors: one may be a misplaced key.
func parseFields(words []string) (object, error) {
	fields := object{}
	for i, word := range words {
		path, text, found := strings.Cut(word, "=")
		names := strings.Split(path, ".")
		if !found || slices.Contains(names, "") {
			return nil, misuse("setting %d: expected FIELD=VALUE, such as cache_ttl=30s", i+1)
		}
		var value any
		if text != "" {
			converted, err := config.ToJSON([]byte("value: " + text))
			var parsed struct{ Value json.RawMessage }
			if err != nil || json.Unmarshal(converted, &parsed) != nil {
				return nil, misuse("setting %d: the value is not valid YAML; put strings in double quotes", i+1)
			}
			value = parsed.Value
		}
		at := fields
		for level, name := range names {
			old, given := at[name]
			inner, isLevel := old.(object)
			switch last := level == len(names)-1; {
			case given && (last || !isLevel):
				return nil, misuse("setting %d: this field is specified twice", i+1)
			case last:
				at[name] = value
			case !given:
				inner = object{}
				at[name] = inner
			}
			at = inner
		}
	}
	if hasMisplacedKey(map[string]any(asObject(fields))) {
		return nil, misplacedKey()
	}
	return fields, nil
}
