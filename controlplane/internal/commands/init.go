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

const firstConfig = `# API Proxy reads this file at its first start. Later, use "apiproxy config edit".
# Later changes are not written here; "apiproxy config get" prints what is in force.
providers:
  %[1]s: # served at http://127.0.0.1:8080/%[1]s/
    # Host, authentication and quota; "apiproxy check FILE" prints the plan.
    # Compare it with your contract.
    preset: %[2]s
    upstream: %[3]q
    # The key is read from the variable %[4]s.

# Requests a second. All programs of this machine share one address.
rate_limit:
  global: {rate: 1000, burst: 2000}
  per_ip: {rate: 1000, burst: 2000}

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
	cmd.Flags().StringVarP(&file, "file", "f", "apiproxy.yaml", "`FILE` to write; the data is kept in a folder beside it")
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
	data := strings.TrimSuffix(file, filepath.Ext(file)) + "-data"
	start := fmt.Sprintf("%s --providers config --nodes 1 --config %s --data-dir %s", shellWord(findAllInOne()), shellWord(file), shellWord(data))
	if _, err := os.Stat(data); err == nil { // its stored configuration would win over the new file
		return fmt.Errorf("%s has the data of an earlier start; choose another --file, or start it again and use apiproxy providers add:\n  %s", data, start)
	}
	if err := writeNew(file, text); errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists; choose another --file, or start it:\n  %s", file, start)
	} else if err != nil {
		return err
	}
	if value, _ := a.Lookup(key); value == "" {
		start = key + "=YOUR_KEY " + start
	}
	if p.Plan == "" {
		a.warn("%s has no plan, so no quota is enforced; apiproxy providers list --catalog shows the presets with one", preset)
	}
	return a.show(encode(map[string]string{"file": file, "command": start}), func(t *table) {
		t.line("Wrote %s. Start the proxy with:", file)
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

// findAllInOne looks where make build, make install and the package put it.
func findAllInOne() string {
	if self, err := os.Executable(); err == nil {
		for _, place := range []string{"allinone", "../lib/api-proxy/allinone"} {
			path := filepath.Join(filepath.Dir(self), place)
			if _, err := os.Stat(path); err == nil {
				return path
			}
		}
	}
	return "allinone"
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
