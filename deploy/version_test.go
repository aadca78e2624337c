package deploy_test

import (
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
		"CHANGELOG.md":                                `(?s)^.*?\n## (\d\S+)`,
		"UPGRADING.md":                                `(?s)^.*?\n\| (\d\S+)`,
	} {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(read(file), -1)
		if len(found) == 0 {
			t.Errorf("%s names no version", file)
		}
		for _, match := range found {
			if match[1] != version {
				t.Errorf("%s has %s, but shared/cli/VERSION has %s", file, match[1], version)
			}
		}
	}
}
