package deploy_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestVersionsAgree(t *testing.T) {
	read := func(file string) string {
		text, err := os.ReadFile(filepath.Join("..", file))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	version := strings.TrimSpace(read("shared/cli/VERSION"))
	const composeTag, kustomizeTag = `\{VERSION:-([^}]*)\}`, `newTag: ([^\s}]+)`
	for file, pattern := range map[string]string{
		"docker-compose.yml":                          composeTag,
		"deploy/compose.demo.yml":                     composeTag,
		"deploy/compose.ha.yml":                       composeTag,
		"docs/guides/fixed-address.md":                `controlplane:\D*([\d.]+)`,
		"deploy/k8s/base/kustomization.yaml":          kustomizeTag,
		"deploy/k8s/overlays/demo/kustomization.yaml": kustomizeTag,
		"CHANGELOG.md":                                `(?s)^.*?\n## (\S+)`,
		"UPGRADING.md":                                `(?s)^.*?\n\| (\d\S+)`,
	} {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(read(file), -1)
		if len(found) == 0 {
			t.Errorf("%s names no version", file)
		}
		for _, match := range found {
			if match[1] != version && match[1] != "Unreleased" {
				t.Errorf("%s has %s, but shared/cli/VERSION has %s", file, match[1], version)
			}
		}
	}
}

// Operators edit this file in their clones, and git pull refuses if a release has changed it too.
func TestOperatorsFileNeverChanges(t *testing.T) {
	const released = "5f1c4901e1a4b8f2319a64bae4af9bcdaa835b13677ed3d8c9b59d23ce967afe"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(readText(t, "config/config.yaml")))); got != released {
		t.Error("deploy/config/config.yaml must stay byte for byte; undo the change: git checkout 38bc99aa -- deploy/config/config.yaml")
	}
}
