package manual

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// reader is somebody who follows a page: a folder, a shell and a running proxy.
type reader struct {
	t        *testing.T
	bin, dir string
	internet internet

	demo       *rig.Process
	data       string // the data directory of "apiproxy run"
	controller string
	actual     []string // pairs of a text on the page and what it is in this run
	exports    string
	token      string
}

// newReader starts the proxy that the words of setup describe.
func newReader(t *testing.T, bin, setup string) *reader {
	r := &reader{t: t, bin: bin, dir: t.TempDir(), internet: newInternet(t), controller: porttest.Addr(t)}
	r.actual = []string{"127.0.0.1:8090", r.controller, "/home/ann", r.dir, "/usr/local/bin", bin}
	// In a terminal, curl shows no progress beside a response.
	rig.Must(t, os.WriteFile(filepath.Join(r.dir, ".curlrc"), []byte("no-progress-meter\n"), 0o600))
	switch setup {
	case "":
	case "make run":
		process, err := rig.LaunchDemo(bin, t.TempDir(), r.controller)
		r.await(process, err, 3)
		_, err = process.Find(regexp.MustCompile(`(API Proxy is running)`)) // The sample traffic has ended.
		rig.Must(t, err)
		r.demo = process
	default:
		process, err := r.launch(r.configuration(setup))
		r.await(process, err, 1)
	}
	return r
}

var section = regexp.MustCompile(`(?m)^(\w+:\n)((?: .*\n)+)`)

// configuration returns the file that a page's "apiproxy init" writes, with the lines that the page adds.
func (r *reader) configuration(setup string) string {
	setup, added, _ := strings.Cut(setup, addedLines)
	file := filepath.Join(r.t.TempDir(), "apiproxy.yaml")
	printed := r.run(setup + " --file " + file)
	text, err := os.ReadFile(file)
	if err != nil {
		r.t.Fatalf("%s: %s", setup, printed)
	}
	configuration := string(text)
	for _, m := range section.FindAllStringSubmatch(added, -1) {
		configuration = strings.Replace(configuration, "\n"+m[1], "\n"+m[0], 1)
	}
	return configuration
}

// launch starts "apiproxy run" with a configuration, in a folder of its own.
func (r *reader) launch(configuration string) (*rig.Process, error) {
	before, after, found := strings.Cut(configuration, "\nproxy:\n")
	if !found { // Without the egress proxy, requests would go to the real providers.
		return nil, fmt.Errorf("the configuration has no section proxy:\n%s", configuration)
	}
	seed := fmt.Appendf(nil, "%s\nproxy:\n  egress_proxy: {url: %q}\n%s", before, r.internet.url, after)
	env := append([]string{"SSL_CERT_FILE=" + r.internet.trusted, "HOME=" + r.dir}, secrets...)
	c := rig.NewForTest(r.t, rig.Options{Bin: r.bin, Seed: seed, NodeEnv: env}, 0, 0)
	r.data = c.Dir
	return c.LaunchRun(porttest.Addr(r.t), r.controller)
}

// await returns when all nodes have their shares, and notes their addresses.
func (r *reader) await(process *rig.Process, err error, nodes int) {
	rig.Must(r.t, err)
	r.t.Cleanup(process.Kill)
	client := e2e.NewClient(r.t)
	var status struct {
		Nodes []struct{ Address, Mode string }
	}
	e2e.Eventually(r.t, "the proxy has started", func() bool {
		a, err := client.Try("GET", "http://"+r.controller+"/api/v1/nodes", "", "Connection", "close")
		if err != nil || json.Unmarshal([]byte(a.Body), &status) != nil {
			return false
		}
		leased := 0
		for _, n := range status.Nodes {
			if n.Mode == "leased" {
				leased++
			}
		}
		return leased == nodes
	}, process.Output)
	for i, n := range status.Nodes {
		e2e.Eventually(r.t, "the node is ready", func() bool {
			a, err := client.Try("GET", "http://"+n.Address+"/ready", "", "Connection", "close")
			return err == nil && a.Status == 200
		}, process.Output)
		r.actual = append(r.actual, fmt.Sprint("127.0.0.1:", 8080+i), n.Address)
	}
}

var (
	callerToken = regexp.MustCompile(`apxc_[\w-]{16,}`)
	// unsafe matches what could take the test's egress proxy out of the configuration, and an
	// address that was not replaced.
	unsafe = regexp.MustCompile(`config (apply|edit)|no_proxy|egress_proxy=|localhost|127\.0\.0\.1:(80\d\d|9100)\b`)
)

// run returns what a command prints, with the addresses of the page.
func (r *reader) run(command string) string {
	if strings.Contains(command, "/add-node.sh") {
		r.addNode()
		return ""
	}
	// Another spelling of the egress proxy makes it a change when a page sets it.
	actual := append([]string{"http://proxy.example.com:3128", r.internet.url + "/"}, r.actual...)
	command = strings.NewReplacer(actual...).Replace(command)
	command = strings.ReplaceAll(command, "apxc_...", r.token)
	if unsafe.MatchString(command) {
		r.t.Fatalf("this command might reach a server that is not the test's: %s", command)
	}
	if strings.Contains(command, "apiproxy-data/") { // The test's proxy has made its own in another folder.
		err := os.Symlink(cmp.Or(r.data, r.t.TempDir()), filepath.Join(r.dir, "apiproxy-data"))
		if !errors.Is(err, fs.ErrExist) {
			rig.Must(r.t, err)
		}
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), e2e.Patience)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", r.exports+command)
	shell.Dir = r.dir
	shell.Env = []string{
		"PATH=" + r.bin + ":" + os.Getenv("PATH"), "HOME=" + r.dir, "PWD=" + r.dir, "TZ=UTC",
		"APIPROXY_SERVER=http://" + r.controller, "APIPROXY_AUTHOR=ann",
		"http_proxy=" + r.internet.url, "https_proxy=" + r.internet.url, "no_proxy=127.0.0.1",
	}
	output, _ := shell.CombinedOutput() // A page may show a refusal.
	if strings.HasPrefix(command, "export ") || strings.HasPrefix(command, "token=") {
		r.exports += command + "\n"
	}
	printed := string(output)
	for _, token := range callerToken.FindAllString(printed, -1) {
		r.token = token
	}
	for i := 0; i < len(actual); i += 2 {
		printed = strings.ReplaceAll(printed, actual[i+1], actual[i])
	}
	return callerToken.ReplaceAllString(printed, "apxc_...")
}
