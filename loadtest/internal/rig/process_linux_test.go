package rig

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"apiproxy.internal/shared/testkit"
	"apiproxy.internal/shared/testkit/waittest"
)

// The test runs itself as a parent that starts a child and is killed.
func TestProcessesDieWithTheirParent(t *testing.T) {
	t.Parallel()
	if os.Getenv("RIG_PARENT") != "" {
		child, err := Run("sleep", nil, "600")
		testkit.Must(t, err)
		_, _ = os.Stderr.WriteString("child " + strconv.Itoa(child.PID()) + "\n")
		_, _ = child.Wait()
		return
	}
	parent, err := Run(os.Args[0], []string{"RIG_PARENT=1", "PATH=" + os.Getenv("PATH")}, "-test.run", t.Name())
	testkit.Must(t, err)
	defer parent.Kill()
	child, err := parent.Find(regexp.MustCompile(`child (\d+)\n`))
	testkit.Must(t, err)
	parent.Kill()
	waittest.Until(t, "the child ends", func() bool {
		stat, err := os.ReadFile("/proc/" + child + "/stat")
		return err != nil || strings.Contains(string(stat), ") Z ")
	})
}

func TestResources(t *testing.T) {
	r, err := ReadResources(os.Getpid())
	if err != nil || r.Anonymous < 1e5 || r.Resident <= r.Anonymous {
		t.Errorf("%+v, %v", r, err)
	}
	if _, err := ReadResources(-1); err == nil {
		t.Error("a process that does not exist has resources")
	}
}
