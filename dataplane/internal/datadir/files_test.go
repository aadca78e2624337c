package datadir

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"apiproxy.internal/shared/testkit"
)

func TestTheManualHasTheTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/data-directory.md")
	testkit.Must(t, err)
	plain := strings.ReplaceAll(string(page), "`", "")
	for _, f := range files {
		hasCopy := map[bool]string{true: "yes", false: "no"}[f.safety == copied]
		row := fmt.Sprintf("| %s | %s | %s | %s | %s |", f.name, f.holds, hasCopy, f.ifDamaged, f.ifWriteFailure)
		if !strings.Contains(plain, row) {
			t.Errorf("the page lacks this row:\n%s", row)
		}
	}
}
