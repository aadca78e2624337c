package secretfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func namedPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func sized(t *testing.T, size int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLimits(t *testing.T) {
	stalled := namedPipe(t)
	writer, err := os.OpenFile(stalled, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	writer.WriteString("half a secret")
	for path, want := range map[string]string{
		sized(t, 0):           "<nil>",
		sized(t, MaxSecret):   "<nil>",
		sized(t, MaxSecret+1): "limit of 64 KiB",
		"/dev/zero":           "limit of 64 KiB",
		namedPipe(t):          "not written and closed",
		stalled:               "not written and closed",
		t.TempDir():           "is a directory",
	} {
		if _, err := read(path, MaxSecret, 50*time.Millisecond); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", path, err, want)
		}
	}
}

func TestPipeThatEnds(t *testing.T) {
	path := namedPipe(t)
	go os.WriteFile(path, []byte("secret"), 0o600)
	if got, err := read(path, MaxSecret, time.Minute); string(got) != "secret" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

func TestPEMLimit(t *testing.T) {
	_, ca := Authorities("/dev/zero")
	_, cert := KeyPair("/dev/zero", sized(t, 1))
	_, key := KeyPair(sized(t, 1), "/dev/zero")
	for _, err := range []error{ca, cert, key} {
		if fmt.Sprint(err) != "read /dev/zero: it is larger than the limit of 1024 KiB" {
			t.Error(err)
		}
	}
}
