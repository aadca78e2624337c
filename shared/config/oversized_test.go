package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// repeated joins so many copies of a format, which gets the number of each.
func repeated(count int, format string) string {
	all := make([]string, count)
	for i := range all {
		all[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(all, ",")
}

func TestOversizedFilesAreRefusedBeforeTheyAreWrittenOut(t *testing.T) {
	for _, row := range []struct {
		file, want string
		tooLarge   bool
	}{
		{`{"providers":{` + repeated(5000, `"p%d":{"preset":"alchemy-free"}`) + `}}`, "with its presets written out, the document has too many values", true},
		{`{"plans":{` + repeated(5000, `"p%d":{"extends":"alchemy-free"}`) + `}}`, "plans.p100.extends: more than 100 plans use extends", false},
		{`{"plans":{` + repeated(101, `"p%d":{"extends":"p0"}`) + `}}`, "plans.p100.extends: more than 100 plans use extends", false},
	} {
		_, _, err := Parse([]byte(row.file))
		problems, _ := errors.AsType[Problems](err)
		if len(problems) != 1 || !strings.Contains(err.Error(), row.want) || errors.Is(err, ErrTooLarge) != row.tooLarge {
			t.Errorf("%.60s: got %.300v, want only %s", row.file, err, row.want)
		}
	}
	if _, _, err := Parse([]byte(`{"plans":{` + repeated(100, `"p%d":{"extends":"zerion-demo"}`) + `}}`)); err != nil {
		t.Errorf("100 plans: %v", err)
	}
}

func TestProblemsEndAfter100(t *testing.T) {
	for count, last := range map[int]string{100: "line 1: f99: unknown field", 101: "and 1 more", 2000: "and 1900 more"} {
		_, _, err := Parse([]byte(`{` + repeated(count, `"f%d":1`) + `}`))
		if lines := strings.Split(err.Error(), "\n"); len(lines) != min(count, 101) || !strings.HasPrefix(lines[len(lines)-1], last) {
			t.Errorf("%d problems: %d lines end with %s", count, len(lines), lines[len(lines)-1])
		}
	}
}
