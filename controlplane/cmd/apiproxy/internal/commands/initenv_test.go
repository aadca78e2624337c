package commands

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"
)

func TestInitKeepsOtherUsersFromTheKeys(t *testing.T) {
	group, err := user.LookupGroupId(strconv.Itoa(os.Getgid()))
	if err != nil {
		t.Skip("this user's group has no name")
	}
	defer func(file, unit, group string) { serviceFile, serviceUnit, serviceGroup = file, unit, group }(serviceFile, serviceUnit, serviceGroup)
	for _, row := range []struct {
		isService    bool
		before, want fs.FileMode // 0 = there is no file
	}{
		{false, 0, 0o600}, {false, 0o600, 0o600}, {false, 0o644, 0o640}, {false, 0o666, 0o660},
		{true, 0, 0o640}, {true, 0o600, 0o640}, {true, 0o644, 0o640},
	} {
		dir := t.TempDir()
		t.Chdir(dir)
		serviceFile, serviceUnit, serviceGroup = "", dir, group.Name
		if row.isService {
			serviceFile = filepath.Join(dir, "apiproxy.yaml")
		}
		if row.before != 0 {
			if err := errors.Join(os.WriteFile(".env", []byte("OPENAI_API_KEY=key\n"), 0o600), os.Chmod(".env", row.before)); err != nil {
				t.Fatal(err)
			}
		}
		code, out, problems := newShell(t).run("init openai")
		info, err := os.Stat(".env")
		if code != 0 || err != nil {
			t.Fatal(code, err, out, problems)
		}
		if info.Mode().Perm() != row.want {
			t.Errorf("%+v: the mode is %v", row, info.Mode())
		}
	}
}
