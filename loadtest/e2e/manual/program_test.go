package manual

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// codeBlock is the first block of a language in a Markdown text.
func codeBlock(t *testing.T, text, language string) string {
	_, rest, found := strings.Cut(text, "```"+language+"\n")
	if !found {
		t.Fatalf("the section has no %s block", language)
	}
	block, _, _ := strings.Cut(rest, "```")
	return block
}

// The program is built outside the workspace, as a user builds it.
func TestProgramOfTheManual(t *testing.T) {
	e2e.Slow(t)
	page, err := os.ReadFile("../../../docs/deploy.md")
	rig.Must(t, err)
	_, section, _ := strings.Cut(string(page), "## Use it from Go\n")

	provider := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer provider.Close()
	cluster := rig.StartForTest(t, rig.Options{Secret: "nats-secret-of-the-program-test"}, 1, 1)

	checkout, err := filepath.Abs("../../..")
	rig.Must(t, err)
	parent := t.TempDir()
	module := filepath.Join(parent, "hello")
	rig.Must(t, os.Symlink(checkout, filepath.Join(parent, "api-proxy")))
	rig.Must(t, os.Mkdir(module, 0o700))
	for name, text := range map[string]string{
		"main.go":       codeBlock(t, section, "go"),
		"apiproxy.yaml": fmt.Sprintf("providers:\n  coingecko: {upstream: %q}\n", provider.URL),
	} {
		rig.Must(t, os.WriteFile(filepath.Join(module, name), []byte(text), 0o600))
	}

	commands := strings.ReplaceAll(codeBlock(t, section, "bash"), "http://127.0.0.1:8090", cluster.Controllers[0].URL())
	shell := exec.Command("env", "-u", "GOWORK", "CGO_ENABLED=0", "sh", "-ec", commands)
	shell.Dir = module
	output, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, output)
	}
	for _, want := range []string{"200 OK from coingecko\n", "\n" + cluster.Nodes[0].ID() + " "} {
		if !strings.Contains(string(output), want) {
			t.Errorf("the output lacks %q:\n%s", want, output)
		}
	}
}
