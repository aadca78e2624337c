package mutation

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

const root = "../../.."

// Each rule stands where the list says, and its test exists. Whether the test
// guards it is for make mutation, which takes minutes.
func TestRulesAreThere(t *testing.T) {
	for _, r := range Rules {
		if _, err := Mutate(root, r); err != nil {
			t.Errorf("%s: %v", r.Text, err)
		}
		tests, err := filepath.Glob(filepath.Join(root, r.Package, "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for _, file := range tests {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			found = found || regexp.MustCompile(`(?m)^func `+r.Test+`\(`).Match(text)
		}
		if !found {
			t.Errorf("%s: %s has no %s", r.Text, r.Package, r.Test)
		}
	}
}
