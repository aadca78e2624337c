// Package commands is the command line of apiproxy: it turns words into calls of a
// controller's API and the answers into text.
package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/cli"
	"apiproxy.internal/shared/config"
)

// The exit codes.
const (
	Done        = 0
	Failed      = 1 // refused by the controller, or something failed here
	Misused     = 2 // the command line is wrong
	Unreachable = 3 // no controller answers
	Denied      = 4 // the token is missing or wrong, or may not do this
	Changed     = 5 // somebody else has changed the configuration meanwhile
	Incomplete  = 6 // done, but not on all nodes within the time of --wait
	Different   = 7 // config diff --exit-code has found differences
)

// Process is what a command has of its surroundings.
type Process struct {
	In       io.Reader
	Out, Err io.Writer
	Lookup   func(string) (string, bool) // os.LookupEnv, or a stand-in
}

// app is one run of the program.
type app struct {
	Process
	settings struct{ context, server, tokenFile, tlsCA, author, output string }
	reason   string
}

// Run does what args say, without the program's name, until ctx ends, and returns the
// exit code.
func Run(ctx context.Context, p Process, args []string) int {
	a := &app{Process: p}
	root := a.root()
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	a.warnOfRepeatedFlags(cmd, args)
	if err != nil && ctx.Err() != nil {
		return Failed // Ctrl-C, which needs no word
	}
	if err != nil && !errors.Is(err, errQuiet) {
		fmt.Fprintln(a.Err, "apiproxy:", cli.Printable(err.Error()))
		if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status == http.StatusUnauthorized {
			fmt.Fprintln(a.Err, "Pass the token with --token-file or in "+cli.EnvName("token")+", or save it in a context: apiproxy context add --help")
			fmt.Fprintln(a.Err, "A generated token is the file admin-token in the controller's data directory, such as apiproxy-data/controller. For a Debian service, use sudo.")
		}
	}
	return exitCode(err)
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use: "apiproxy", Short: "Run and manage API Proxy", Long: about + "\n\n" + connectionAndExitCodes,
		Version: cli.Version(), SilenceUsage: true, SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return a.readEnvironment(cmd.Root().PersistentFlags()) },
	}
	root.SetVersionTemplate("apiproxy {{.Version}}\n")
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	root.SetFlagErrorFunc(flagError)
	flags := root.PersistentFlags()
	flags.SortFlags = false
	s := &a.settings
	flags.StringVar(&s.context, "context", "", "`NAME` of the context to use instead of the current one")
	flags.StringVar(&s.server, "server", "", "controller `URL`; overrides the current context")
	flags.StringVar(&s.tokenFile, "token-file", "", "`FILE` with the controller token; alternatively, set "+cli.EnvName("token"))
	flags.StringVar(&s.tlsCA, "tls-ca", "", "PEM `FILE` with the CA certificates for verifying the controller and, in providers test, the node")
	flags.StringVar(&s.author, "author", "", "author `NAME` recorded in the change history; default: your login name")
	flags.StringVarP(&s.output, "output", "o", "table", "output `FORMAT`: table, json or yaml")
	flags.VisitAll(func(f *pflag.Flag) { f.Usage += " [" + cli.EnvName(f.Name) + "]" })

	group(root)
	root.SetHelpFunc(printHelp)
	addSection(root, "Get started", a.initialize(), a.runCommand())
	addSection(root, "Inspect", a.statusCommand(), a.usage(), a.explain(), a.events(), a.audit())
	addSection(root, "Providers and quotas", a.providers(), a.accounts(), a.keys(), a.limits(), a.breaker(), a.cache())
	addSection(root, "Callers", a.callers(), a.budgets(), a.interceptCommand())
	addSection(root, "Configuration and cluster", a.config(), a.check(), a.reload(), a.notify(), a.nodes(), a.contexts())
	root.AddCommand(a.man(), a.version())
	return root
}

func (a *app) version() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: words(0, 0),
		Run: func(cmd *cobra.Command, _ []string) { fmt.Fprintln(a.Out, "apiproxy", cmd.Root().Version) },
	}
}

// readEnvironment sets the common flags that the command line leaves out.
func (a *app) readEnvironment(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		if value, _ := a.Lookup(cli.EnvName(f.Name)); value != "" && !f.Changed {
			err = errors.Join(err, f.Value.Set(value))
			f.Changed = true
		}
	})
	for name, text := range map[string]string{"reason": a.reason, "author": a.settings.author} {
		if strings.ContainsFunc(text, unicode.IsControl) {
			return misuse("--%s must be one line of text, without control characters", name)
		}
	}
	switch a.settings.output {
	case "table", "json", "yaml":
		return err
	}
	return misuse("--output %q: use table, json or yaml", a.settings.output)
}

// misused is an error of the command line.
type misused struct{ error }

func misuse(format string, args ...any) error { return misused{fmt.Errorf(format, args...)} }

// errQuiet ends the program with a code of its own, after all has been said.
var errQuiet = errors.New("")

type ended struct {
	code int
	error
}

func end(code int) error { return ended{code, errQuiet} }

func (e ended) Unwrap() error { return e.error }

func exitCode(err error) int {
	if err == nil {
		return Done
	}
	if e, ok := errors.AsType[ended](err); ok {
		return e.code
	}
	if _, ok := errors.AsType[misused](err); ok || strings.HasPrefix(err.Error(), "unknown command") {
		return Misused
	}
	if errors.Is(err, client.ErrUnreachable) {
		return Unreachable
	}
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		switch refusal.Status {
		case http.StatusUnauthorized, http.StatusForbidden:
			return Denied
		case http.StatusPreconditionFailed:
			return Changed
		}
	}
	return Failed
}

// flagError says which flag was probably meant.
func flagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		var names []string // as Nearest compares them
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, strings.ReplaceAll(f.Name, "-", "_")) })
		if name := config.Nearest(unknown.GetSpecifiedName(), names); name != "" {
			return misuse("%w; did you mean --%s?", err, strings.ReplaceAll(name, "_", "-"))
		}
	}
	return misuse("%w; see %s --help", err, cmd.CommandPath())
}

// group makes a command that has others refuse words that are none of them.
func group(cmd *cobra.Command) {
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		message := fmt.Sprintf("unknown command %q", strings.TrimPrefix(cmd.CommandPath()+" "+args[0], "apiproxy "))
		if meant := cmd.SuggestionsFor(args[0]); len(meant) > 0 {
			if begun := slices.DeleteFunc(slices.Clone(meant), func(s string) bool { return !strings.HasPrefix(s, args[0]) }); len(begun) > 0 {
				meant = begun
			}
			return misuse("%s; did you mean %s?", message, strings.Join(meant, " or "))
		}
		if cmd.Name() == "config" && slices.Contains(cmd.Root().SuggestionsFor(args[0]), "check") {
			return misuse("%s; did you mean apiproxy check?", message)
		}
		return misuse("%s; see %s --help", message, cmd.CommandPath())
	}
	if cmd.RunE == nil {
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	cmd.SuggestionsMinimumDistance = 2
}

// words checks how many arguments there are.
func words(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) >= least && len(args) <= most {
			return nil
		}
		if wait := cmd.Flags().Lookup("wait"); wait != nil && wait.Changed && len(args) > most {
			if err := new(duration).Set(args[most]); err == nil {
				return misuse("use --wait=%s, with an equals sign", args[most])
			}
		}
		return misuse("write %s; see %s --help", cmd.UseLine(), cmd.CommandPath())
	}
}

// because adds the flag for the reason of a change.
func (a *app) because(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.reason, "reason", "", "`TEXT` recorded in the history as the reason for the change")
}
