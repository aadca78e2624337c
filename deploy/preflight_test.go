package deploy_test

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// check plays the calls of preflight.sh, which leave the stack as it is. Any call fails that matches
// the pattern in the file "failing".
func (f *fakeDocker) check() (played bool, err error) {
	call := strings.Join(f.args, " ")
	if f.exists("failing") && regexp.MustCompile(f.read("failing")).MatchString(call) {
		return true, fmt.Errorf("%s fails", call)
	}
	if f.exists("fixed-address") && strings.Contains(call, "-trial-") && strings.HasSuffix(call, "--no-deps nginx-lb") {
		return true, fmt.Errorf("%s: Address already in use", call)
	}
	if strings.Contains(call, "compose.service") {
		for _, id := range f.args[3:] {
			service := strings.TrimSuffix(strings.TrimRight(id, "0123456789"), "-")
			fmt.Println(service, id, "old an-id", cmp.Or(f.read("runs", id), f.read("runs-all"), "image:0.11.0"))
		}
		return true, nil
	}
	for part, output := range map[string]string{
		"{{.Id}}": "an-id", ".Config.Env": "[]", "apiproxy config": "{}", "reload --dry-run": "{}",
		"reload --wait":   "warning: the file has no new changes to apply, but the active configuration differs",
		"port nginx-lb-1": "8080/tcp -> 127.0.0.1:8080\n8080/tcp -> 127.0.0.1:80",
	} {
		if strings.Contains(call, part) {
			fmt.Println(output)
			return true, nil
		}
	}
	return f.args[0] != "logs" && strings.Contains(call, "api-proxy-trial-"), nil
}

// printSettings plays "compose config", with both syntaxes of a port.
func (f *fakeDocker) printSettings() {
	fmt.Println("services:")
	for _, service := range []string{"api-proxy", "control-2", "control-3", "control-plane", "intercept", "nginx-lb"} {
		version := cmp.Or(f.read("version"), "0.11.0")
		if service == f.read("pinned") {
			version = "0.10.0"
		}
		fmt.Printf("  %s:\n    image: api-proxy/%s:%s\n", service, strings.Replace(service, "api-proxy", "dataplane", 1), version)
	}
	fmt.Printf("    ports:\n    - host_ip: 127.0.0.1\n      published: \"8080\"\n    - %s:8080/tcp\n", cmp.Or(f.read("port"), "127.0.0.1:80"))
}

func TestLostKeys(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("SKIP: jq is not installed")
	}
	const (
		published = `{"providers": {"p": {"auth": {"value_env": "KEY"}}, "unused": {"auth": {"value_env": "UNSET"}}}}`
		header    = `{"path": "providers.p.auth.header"}`
		renamed   = header + `, {"path": "providers.p.auth.value_env", "old": "KEY", "new": "KEY_PAID"}`
		bothKeys  = `"KEY=secret", "KEY_PAID=secret2"`
	)
	for name, row := range map[string]struct{ variables, edits, before, after, direction, want string }{
		"a new key":                   {variables: `"KEY=secret2"`},
		"a new plan":                  {variables: `"KEY=secret"`, after: header},
		"a mistyped name":             {variables: `"KYE=secret"`, want: "KEY is in use"},
		"an emptied key":              {variables: `"KEY="`, want: "KEY is in use"},
		"key and plan in .env":        {variables: `"KEY=secret2"`, after: header, want: "KEY_PAID"},
		"key, and plan in the file":   {variables: `"KEY=secret2"`, edits: header, before: header, after: header, want: "KEY_PAID"},
		"key and host":                {variables: `"KEY=secret2"`, after: `{"path": "providers.p.upstream"}`, want: "KEY_PAID"},
		"a plan that sends it alike":  {variables: `"KEY=secret2"`, after: `{"path": "providers.p.plan"}`},
		"another provider's plan":     {variables: `"KEY=secret2"`, after: `{"path": "providers.unused.auth.header"}`},
		"a header set by a command":   {variables: `"KEY=secret2"`, before: header, after: header},
		"a second name":               {variables: bothKeys, edits: renamed},
		"a mistyped second name":      {variables: `"KEY=secret", "KEY_PAYD=secret2"`, edits: renamed, want: "names KEY_PAID"},
		"a second name in an upgrade": {variables: bothKeys, edits: renamed, direction: "upgrade", want: "Upgrade first"},
	} {
		cmd := exec.CommandContext(t.Context(), "jq", "-rs", "--arg", "direction", row.direction, "-f", "lostkeys.jq")
		cmd.Stdin = strings.NewReader(fmt.Sprintf(`%s ["KEY=secret", "UNSET="] [%s] {"changes": [%s]} {"changes": [%s]} {"changes": [%s]}`,
			published, row.variables, row.edits, row.before, row.after))
		out, err := cmd.CombinedOutput()
		if got := string(out); err != nil || (got == "") != (row.want == "") || !strings.Contains(got, row.want) || strings.Contains(got, "secret") {
			t.Errorf("%s: %v: got %q, want %q", name, err, got, row.want)
		}
	}
}

func TestNoPortReplacesTheNodes(t *testing.T) {
	main := readText(t, "../docker-compose.yml")
	all := main + readText(t, "compose.ha.yml") + readText(t, "compose.tls.yml") + readText(t, "compose.demo.yml")
	for _, m := range regexp.MustCompile(`\$\{(\w+_PORT\w*)`).FindAllStringSubmatch(all, -1) {
		if !strings.Contains(main, " "+m[1]+`: ""`) {
			t.Errorf("nodes get %s from .env", m[1])
		}
	}
}
