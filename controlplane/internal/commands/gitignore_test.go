package commands

import (
	"os"
	"testing"
)

func TestInitKeepsKeysAndDataOutOfGit(t *testing.T) {
	for _, row := range []struct{ file, before, want string }{
		{"apiproxy.yaml", "", ".env\napiproxy-data/\n"},
		{"apiproxy.yaml", "node_modules", "node_modules\n.env\napiproxy-data/\n"},
		{"apiproxy.yaml", "/.env\r\n", "/.env\r\napiproxy-data/\n"},
		{"#a[1].yaml", "# .env\n", "# .env\n.env\n\\#a\\[1]-data/\n"},
	} {
		t.Chdir(t.TempDir())
		if row.before != "" {
			err := os.WriteFile(".gitignore", []byte(row.before), 0o600)
			if err != nil {
				t.Fatal(err)
			}
		}
		code, _, problems := newShell(t).run("init coingecko-demo -f " + row.file)
		got, err := os.ReadFile(".gitignore")
		if code != Done || string(got) != row.want {
			t.Errorf("%+v: %q, %v, %s", row, got, err, problems)
		}
	}
}
