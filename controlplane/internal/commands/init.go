package commands

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/shared/config"
)

const defaultConfigFile = "apiproxy.yaml"

const firstConfig = `# "apiproxy run" applies your edits of this file when it starts, and on "apiproxy reload".
# Changes by other commands are not written here; "apiproxy config get" prints what is in force.
providers:
  %[1]s: # served at http://127.0.0.1:8080/%[1]s/
    # Host, authentication and quota; "apiproxy check FILE" prints the plan.
    # Compare it with your contract.
    preset: %[2]s
    upstream: %[3]q
    # The key is read from the variable %[4]s, which may be in the file .env.
    # Serve older responses to GET requests when the quota would not last otherwise:
    # stretch_ttl: {auto: true, max_age: 30m}

# Requests a second. All programs of this machine share one address.
rate_limit:
  global: {rate: 1000, burst: 2000}
  per_ip: {rate: 1000, burst: 2000, max_wait: 5s}

# The web pages that may call the proxy from a browser, such as "http://localhost:3000".
# Without this setting, every site that you visit could spend your quota.
proxy:
  cors: {origins: []}

# A message when a quota reaches its warning level, such as 80 %%:
# notify: [{url_env: SLACK_WEBHOOK}]
`

func (a *app) initialize() *cobra.Command {
	var file, upstream string
	cmd := &cobra.Command{
		Use: "init PRESET", Short: "Write a configuration that protects one key, and print the command that runs it", Args: words(0, 1),
		Long:    "init needs no controller, sends nothing and overwrites no file. Without PRESET it lists the presets.",
		Example: "  apiproxy init coingecko-demo", ValidArgs: config.Catalog(),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return errors.Join(a.showCatalog(), misuse("choose one of these: apiproxy init PRESET"))
			}
			if err := checkPreset(args[0]); err != nil {
				return err
			}
			return a.writeFirstConfig(args[0], file, upstream)
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", defaultConfigFile, "`FILE` to write; the data is kept in a folder beside it")
	cmd.Flags().StringVar(&upstream, "upstream", "", "`URL` instead of the preset's")
	return cmd
}

func (a *app) writeFirstConfig(preset, file, upstream string) error {
	p, err := presetOf(preset)
	if err != nil {
		return err
	}
	if upstream == "" && strings.Contains(p.Upstream, "your-endpoint") {
		return misuse("%s has a host for each customer; add --upstream %s", preset, p.Upstream)
	}
	name, key := vendorOf(preset), keyPlace(&p)
	text := fmt.Sprintf(firstConfig, name, preset, upstream, key)
	if upstream == "" {
		text = strings.Replace(text, "    upstream: \"\"\n", "", 1)
	}
	if _, _, err := config.Parse([]byte(text)); err != nil {
		return misuse("--upstream: %w", err)
	}
	file, err = filepath.Abs(file)
	if err != nil {
		return err
	}
	start := startCommand(file)
	err = writeNew(file, text)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists; start it with %s. For another preset, edit the file, or delete it and repeat this command", file, start)
	}
	if err != nil {
		return err
	}
	data := strings.TrimSuffix(file, filepath.Ext(file)) + "-data"
	_, err = os.Stat(data)
	if err == nil {
		a.warn("the proxy continues with the totals, callers and other changes in %s; delete that folder to start without them", data)
	}
	if p.Plan == "" {
		a.warn("%s has no plan, so no quota is enforced; apiproxy providers list --catalog shows the presets with one", preset)
	}
	command := start
	value, _ := a.Lookup(key)
	if value == "" {
		command = key + "=YOUR_KEY " + start
	}
	return a.show(encode(map[string]string{"file": file, "command": command}), func(t *table) {
		t.line("Wrote %s.", file)
		if value == "" {
			t.line("Write %s=YOUR_KEY into %s, with your key.", key, filepath.Join(filepath.Dir(file), ".env"))
		}
		t.line("Start the proxy with:")
		t.line("")
		t.line("  %s", start)
		t.line("")
		t.line("Then use http://127.0.0.1:8080/%s in place of %s.", name, cmp.Or(upstream, p.Upstream))
		t.line("To check the key: apiproxy providers test %s", name)
	})
}

func writeNew(file, text string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(file)
	}
	return err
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
