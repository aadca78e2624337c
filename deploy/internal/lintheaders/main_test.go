package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// check runs the command on a file whose line 4 is body.
func check(t *testing.T, body string) (status int, output string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "a.go")
	if err := os.WriteFile(path, []byte("package a\n\nfunc f() {\n"+body+"\n}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	status = run([]string{path}, &out)
	return status, out.String()
}

func TestAllowedHeaders(t *testing.T) {
	for _, body := range []string{
		"if n > 3 {}",
		"if n := f(); n > 3 {}",
		"if err = f(); err != nil {}",
		"if n, err = f(); errors.Is(err, io.EOF) {}",
		"switch {}",
		"switch n := f(); n {}",
		"switch v := v.(type) {}",
		"switch err = f(); err {}",
		"switch err = f(); { case n > 3: case err != nil: }",
		"for n = 0; n < 3; n++ {}",
	} {
		if status, output := check(t, body); status != 0 || output != "" {
			t.Errorf("%s: status %d, %s", body, status, output)
		}
	}
}

func TestRefusedHeaders(t *testing.T) {
	for body, want := range map[string]string{
		"if l.due(now); l.resets {}":       "a.go:4:4: this if header",
		"if x.n += 1; x.n > 3 {}":          "a.go:4:4: this if header",
		"if n++; n > 3 {}":                 "a.go:4:4: this if header",
		"if n, ok = f(); ok {}":            "a.go:4:4: this if header",
		"if c <- 1; done {}":               "a.go:4:4: this if header",
		"if n, err = f(); n > 3 {}":        "a.go:4:4: this if header",
		"if x.err = f(); x.err != nil {}":  "a.go:4:4: this if header",
		"if a {} else if f(); b {}":        "a.go:4:17: this if header",
		"go func() { if f(); b {} }()":     "a.go:4:16: this if header",
		"switch f(); n {}":                 "a.go:4:8: this switch header",
		"switch n = f(); { case n > 3: }":  "a.go:4:8: this switch header",
		"switch f(); v := v.(type) {}":     "a.go:4:8: this switch header",
		"switch err = f(); { case done: }": "a.go:4:8: this switch header",
	} {
		status, output := check(t, body)
		if status != 1 || !strings.Contains(output, want) || strings.Count(output, "\n") != 1 {
			t.Errorf("%s: status %d, %s", body, status, output)
		}
	}
}

func TestMixedOperators(t *testing.T) {
	for body, want := range map[string]int{
		"if a && b && c {}":                   0,
		"if a || b || c {}":                   0,
		"if (a && b) || c {}":                 0,
		"if a && (b || c) {}":                 0,
		"if f(a && b) || c {}":                0,
		"if a && b || c {}":                   1,
		"for a || b && c {}":                  1,
		"return !(a || b && c && d)":          1,
		"x := a && b || c || d && e":          2,
		"switch { case (a && b || c) && d: }": 1,
	} {
		status, output := check(t, body)
		if status != min(want, 1) || strings.Count(output, "&& is mixed with ||") != want {
			t.Errorf("%s: status %d, %s", body, status, output)
		}
	}
}

func TestFileThatDoesNotParse(t *testing.T) {
	if status, output := check(t, "if {"); status != 1 || !strings.Contains(output, "a.go:4") {
		t.Errorf("status %d, %s", status, output)
	}
}
