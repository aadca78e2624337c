package commands

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/shared/cli"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/durable"
)

const defaultConfigFile = "apiproxy.yaml"

const firstConfig = `# "apiproxy run" applies your edits of this file when it starts, and on "apiproxy reload".
# Changes by other commands are not written here; "apiproxy config get" prints what is in force.
providers:
%s
# Requests a second. All programs of this machine share one address.
rate_limit:
  global: {rate: 1000, burst: 2000}
  per_ip: {rate: 1000, burst: 2000, max_wait: 5s}

# The web pages that may call the proxy from a browser, such as "http://localhost:3000".
proxy:
  cors: {origins: []}

# A message when a quota reaches its warning level, such as 80 %%:
# notify: [{url_env: SLACK_WEBHOOK}]
`

func (a *app) initialize() *cobra.Command {
	var file, upstream string
	cmd := &cobra.Command{
		Use: "init PRESET...", Short: "Create a starter configuration and print the command that runs it", Args: words(0, maxFields),
		Long: "init works offline and never overwrites a file. Without PRESET it lists the presets.\n" +
			"It adds .env and the data directory to .gitignore, and takes away other users' rights to .env.\n" +
			"For a provider without a preset, use NAME=URL. For a development chain, use anvil, hardhat or ganache.",
		Example:   "  apiproxy init zerion-demo coingecko-demo alchemy-free\n  apiproxy init weather=https://api.example.com",
		ValidArgs: config.Catalog(),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return errors.Join(a.showCatalog(), misuse("choose a preset from the list: apiproxy init PRESET...; for another provider, use NAME=URL; for a development chain, use anvil, hardhat or ganache"))
			}
			providers, err := firstProviders(args, upstream)
			if err != nil {
				return err
			}
			path, err := filepath.Abs(file)
			if err != nil {
				return err
			}
			return a.writeFirstFiles(providers, path)
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", defaultConfigFile, "configuration `FILE` to create; data is stored in a directory next to it")
	cmd.Flags().StringVar(&upstream, "upstream", "", "upstream `URL` that overrides the preset's; with several presets, write the arguments as PRESET=URL instead")
	return cmd
}

func (a *app) writeFirstFiles(providers []firstProvider, file string) error {
	var entries, variables string
	for _, p := range providers {
		entries += p.entry
		if p.key != "" {
			variables += p.key + "=\n"
		}
	}
	text := fmt.Sprintf(firstConfig, entries)
	doc, warnings, err := config.Parse([]byte(text))
	if err != nil {
		return misuse("invalid provider name or upstream URL: %w", err)
	}
	err = writeNew(file, text, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists; start it with %s. For another preset, edit the file, or delete it and repeat this command", file, advisedStart(file))
	}
	if err != nil {
		return err
	}
	env := cli.FindEnvFile(filepath.Dir(file)).Path
	err = writeNew(env, "# Keep this file out of version control.\n\n# The keys of your providers.\n"+variables, 0o600)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return errors.Join(err, os.Remove(file))
	}
	a.protectKeys(env, isServiceFile(file))
	data := strings.TrimSuffix(file, filepath.Ext(file)) + "-data"
	err = errors.Join(ignoreInGit(env, ""), ignoreInGit(data, "/"))
	if err != nil {
		a.warn("keep %s and %s out of version control yourself: %v", env, data, err)
	}
	_, err = os.Stat(data)
	if err == nil {
		a.warn("the proxy will reuse the quota usage, callers and other changes stored in %s; delete that directory to start fresh", data)
	}
	for _, w := range warnings {
		if isEndedPlan(w) {
			a.warn("%s; %s", w.Message, w.Remedy)
		}
	}
	return a.showFirstSteps(doc, providers, file, env)
}

func (a *app) showFirstSteps(doc *config.Document, providers []firstProvider, file, env string) error {
	start := startCommand(file)
	lookup := a.variablesOf(file)
	var missing []string
	var assignments strings.Builder
	for _, p := range providers {
		if p.warning != "" {
			a.warn("%s", p.warning)
		}
		value, _ := lookup(p.key)
		if value == "" && p.key != "" {
			missing = append(missing, p.key)
			assignments.WriteString(p.key + "=YOUR_KEY ")
		}
	}
	return a.show(encode(map[string]string{"file": file, "command": assignments.String() + start}), func(t *table) {
		t.line("Wrote %s.", file)
		for _, key := range missing {
			t.line("Write %s=YOUR_KEY into %s, with your key.", key, env)
		}
		for _, p := range providers {
			if p.isSmall {
				t.line("If the quota of %s runs short and data may be 30 minutes old, turn pacing on with this line in its entry: %s", p.name, pacingLine)
			}
		}
		t.line("Start the proxy with:")
		t.line("")
		t.line("  %s", advisedStart(file))
		t.line("")
		for _, p := range providers {
			t.line("Then use http://127.0.0.1:8080/%s in place of %s.", p.name, p.upstream)
		}
		if providers[0].key == "" {
			return
		}
		name := providers[0].name
		if _, hasDefault := probeFor(name, new(doc.Providers[name])); hasDefault {
			t.line("To check the key: apiproxy providers test %s", name)
		} else {
			t.line("To check the key, with a path of the provider's API: apiproxy providers test %s --path /PATH", name)
		}
	})
}

func writeNew(file, text string, mode fs.FileMode) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(file)
	}
	return err
}

// The Debian package's service runs serviceFile, and has a data directory of its own. They are variables
// for the tests.
var serviceFile, serviceUnit = "/etc/api-proxy/apiproxy.yaml", "/usr/lib/systemd/system/api-proxy.service"

func isServiceFile(file string) bool { return file == serviceFile && durable.Exists(serviceUnit) }

// advisedStart prefers the service for its own file: "apiproxy run" would count in another data directory.
func advisedStart(file string) string {
	if isServiceFile(file) {
		return "systemctl enable --now api-proxy"
	}
	return startCommand(file)
}

// startCommand is the shortest command that runs a configuration file from the current folder.
func startCommand(file string) string {
	command := shellWord(os.Args[0]) + " run" // As the user has typed it, because it may not be in PATH.
	usual, _ := filepath.Abs(defaultConfigFile)
	if file != usual {
		command += " --config " + shellWord(file)
	}
	return command
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
