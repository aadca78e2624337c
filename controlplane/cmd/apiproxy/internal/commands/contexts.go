package commands

import (
	"cmp"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/files/plain"
	"apiproxy.internal/shared/files/secretfile"
)

func (a *app) contexts() *cobra.Command {
	cmd := &cobra.Command{
		Use: "context", Short: "List the saved contexts; add, switch to or remove one",
		Long: `A context is a controller's address and, optionally, a token, saved under a name.
Contexts are stored in apiproxy/contexts.json in your configuration directory,
readable only by you. Saved tokens are never printed.`,
		RunE: func(*cobra.Command, []string) error { return a.listContexts() },
	}
	group(cmd)
	cmd.AddCommand(a.addContext(), &cobra.Command{
		Use: "use NAME", Short: "Switch the current context", Args: words(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			return a.changeStore(func(s *store) error {
				_, err := s.find(args[0])
				s.Current = args[0]
				return err
			})
		},
	}, &cobra.Command{
		Use: "remove NAME", Short: "Remove a context and its saved token", Args: words(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			return a.changeStore(func(s *store) error {
				_, err := s.find(args[0])
				delete(s.Contexts, args[0])
				if s.Current == args[0] {
					s.Current = ""
				}
				return err
			})
		},
	})
	return cmd
}

func (a *app) changeStore(change func(s *store) error) error {
	s, err := openStore()
	if err != nil {
		return err
	}
	if err := change(s); err != nil {
		return err
	}
	return s.save()
}

func (a *app) addContext() *cobra.Command {
	var tokenStdin bool
	cmd := &cobra.Command{
		Use: "add NAME --server URL", Short: "Save a controller's address and token as a context, and switch to it", Args: words(1, 1),
		Long: `add creates or replaces a context and switches to it.
With --token-file every command reads the file, so the token can be rotated.
With --token-stdin the token itself is stored.`,
		Example: `  apiproxy context add test --server http://127.0.0.1:8090
  apiproxy context add live --server https://control.example.com --token-file ~/live-token
  docker compose exec -T control-plane ops print /secrets/admin-token | apiproxy context add compose --server http://localhost:8090 --token-stdin`,
		RunE: func(_ *cobra.Command, args []string) error {
			c := Context{Server: a.settings.server, CAFile: a.settings.tlsCA}
			if _, err := client.New(client.Options{URL: c.Server}); err != nil {
				return misuse("--server: %w", err)
			}
			if a.settings.tokenFile != "" && tokenStdin {
				return misuse("use --token-file or --token-stdin, not both")
			}
			for _, path := range []struct {
				from string
				to   *string
			}{{a.settings.tokenFile, &c.TokenFile}, {a.settings.tlsCA, &c.CAFile}} {
				if path.from != "" { // the next command may run in another folder
					absolute, err := filepath.Abs(path.from)
					if err != nil {
						return err
					}
					*path.to = absolute
				}
			}
			if tokenStdin {
				text, err := io.ReadAll(io.LimitReader(a.In, secretfile.MaxSecret+1))
				if err != nil {
					return err
				}
				if len(text) > secretfile.MaxSecret {
					return misuse("standard input is larger than the limit of %d KiB; pass only the token", secretfile.MaxSecret>>10)
				}
				if text, err = plain.Text(text); err != nil {
					return misuse("standard input: %v", err)
				}
				if c.Token = plain.Trim(string(text)); c.Token == "" {
					return misuse("no token was provided on standard input")
				}
			}
			return a.changeStore(func(s *store) error {
				s.Contexts[args[0]], s.Current = c, args[0]
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&tokenStdin, "token-stdin", false, "read the token from standard input and store it")
	return cmd
}

// shownContext is a context without its token.
type shownContext struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	Server  string `json:"server"`
	Token   string `json:"token"` // where it comes from
}

func (a *app) listContexts() error {
	s, err := openStore()
	if err != nil {
		return err
	}
	list := []shownContext{}
	for _, name := range slices.Sorted(maps.Keys(s.Contexts)) {
		c := s.Contexts[name]
		from := cmp.Or(c.TokenFile, "none")
		if c.Token != "" {
			from = "stored"
		}
		list = append(list, shownContext{name, name == s.Current, c.Server, from})
	}
	return a.show(encode(list), func(t *table) {
		if len(list) == 0 {
			t.line("No clusters are stored; commands connect to %s.", local)
			return
		}
		t.row("", "NAME", "SERVER", "TOKEN")
		for _, c := range list {
			mark := ""
			if c.Current {
				mark = "*"
			}
			t.row(mark, c.Name, c.Server, c.Token)
		}
	})
}
