package envfile

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestCheckNamesAFileThatEverybodyMayRead(t *testing.T) {
	t.Chdir(t.TempDir())
	for mode, isNamed := range map[fs.FileMode]bool{0o600: false, 0o640: false, 0o644: true, 0o604: true} {
		if err := errors.Join(os.WriteFile(".env", []byte("KEY=secret\n"), 0o600), os.Chmod(".env", mode)); err != nil {
			t.Fatal(err)
		}
		warnings, err := Find(".").Check(nil)
		if err != nil || strings.Contains(strings.Join(warnings, "\n"), "chmod o-rw .env") != isNamed {
			t.Errorf("%v: %q, %v", mode, warnings, err)
		}
	}
}
