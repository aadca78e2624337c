package deploy_test

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"apiproxy.internal/deploy/internal/apply"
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
			fmt.Println(service, id, "old an-id", cmp.Or(f.read("runs", id), f.read("runs-all"), "image:0.15.0"))
		}
		return true, nil
	}
	if strings.Contains(call, "range .Config.Env") {
		fmt.Println("APIPROXY_CALLER_TOKEN=" + cmp.Or(f.read("refused-token"), f.read("token")))
		return true, nil
	}
	if strings.Contains(call, "--entrypoint ops") || strings.Contains(call, " ops apply ") {
		if strings.Contains(call, ":0.14.0") {
			return true, fmt.Errorf("%s: the newer release must decide", call)
		}
		return true, apply.Run(f.args[len(f.args)-1], os.Stdin, os.Stdout)
	}
	if strings.Contains(call, ".Config.Env") {
		f.printVariables(f.args[3:])
		return true, nil
	}
	if _, address, found := strings.Cut(call, "--proxy http://"); found {
		node, _, _ := strings.Cut(address, ":")
		f.printTest(node)
		return true, nil
	}
	if strings.Contains(call, "-f - config") {
		for _, service := range f.list("same-with-env-file") {
			fmt.Println(service, "old")
		}
		return true, nil
	}
	if strings.HasSuffix(call, "reload --dry-run") {
		if !f.exists("running", "control-plane-1") {
			return true, fmt.Errorf("%s: the container is stopped", call)
		}
		fmt.Println(cmp.Or(f.read("file-edit"), "Nothing changes; revision 1 is in force."))
		return true, nil
	}
	if strings.HasSuffix(call, "reload --wait") && f.exists("file-edit") && !f.exists("running", "nginx-lb-1") {
		fmt.Println("reloaded behind a closed port")
		return true, nil
	}
	for part, output := range map[string]string{
		"{{.Id}}": "an-id", "apiproxy config": cmp.Or(f.read("published"), "{}"), "reload --dry-run": "{}",
		"reload --wait":   "Nothing changes; revision 1 is in force.",
		"compose.project": "api-proxy",
		"range $name":     cmp.Or(f.read("network"), "api-proxy_default"),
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
	for _, service := range []string{"api-proxy", "control-2", "control-3", "control-plane", "intercept", "nats-1", "nginx-lb"} {
		version := cmp.Or(f.read("version"), "0.15.0")
		if service == f.read("pinned") {
			version = "0.14.0"
		}
		fmt.Printf("  %s:\n    image: %sapi-proxy/%s:%s\n", service, f.read("registry"), strings.Replace(service, "api-proxy", "dataplane", 1), version)
	}
	fmt.Println("    networks: {default: {}, proxy-clients: {}}")
	fmt.Printf("    ports:\n    - host_ip: 127.0.0.1\n      published: \"8080\"\n    - %s:8080/tcp\n", cmp.Or(f.read("port"), "127.0.0.1:80"))
}

// printVariables gives the nodes of the image "new" another key.
func (f *fakeDocker) printVariables(ids []string) {
	for _, id := range ids {
		fmt.Printf("%s [\"ZERION_API_KEY=key-%s\", \"%s=key-%[2]s\"]\n", id, f.read("containers", id), cmp.Or(f.read("second-key"), "UNUSED"))
	}
}

// printTest plays "providers test". The file test/IMAGE has the status that its nodes get.
func (f *fakeDocker) printTest(node string) {
	status := cmp.Or(f.read("test", f.read("containers", node)), "200")
	if os.Getenv("APIPROXY_CALLER_TOKEN") != f.read("token") {
		fmt.Println(`{"status": 401, "problem": "proxy"}`)
		return
	}
	if status == "no-preset" {
		fmt.Println("zerion has no default test request; specify one with --path")
		return
	}
	if status == "none" {
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP) // until the script kills this call
		return
	}
	fmt.Printf(`{"status": %s, "problem": %q}`, status, map[string]string{"401": "key", "403": "key", "429": "plan"}[status])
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
