package main

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"apiproxy.internal/loadtest/internal/cluster"
)

// Without --data-dir nothing is left behind, also if nothing can be started.
func TestTemporaryFolder(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	var out bytes.Buffer
	err := serveIn(cluster.Options{Nodes: 1, Listen: "nonsense"}, &out)
	if err == nil || !strings.Contains(err.Error(), "nonsense") {
		t.Errorf("error %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(temporary, "*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if _, err := os.Stat("data"); err == nil {
		t.Error("there is a folder data where it was started")
	}
}

// The requests that the welcome proposes are answered at once, though nodes refuse all
// until they have their shares.
func TestWelcome(t *testing.T) {
	out, in := io.Pipe()
	ended := make(chan int, 1)
	go func() {
		ended <- run([]string{"--listen", "127.0.0.1:0", "--control-listen", "127.0.0.1:0", "--provider-listen", "127.0.0.1:0"}, in, io.Discard)
		_ = in.Close()
	}()
	var text []byte
	for buffer := make([]byte, 4096); !bytes.Contains(text, []byte("Ctrl-C")); {
		n, err := out.Read(buffer)
		if err != nil {
			t.Fatalf("%v after %s", err, text)
		}
		text = append(text, buffer[:n]...)
	}
	for _, m := range regexp.MustCompile(`curl '?(http://\S+/(?:zerion|coingecko)/[^\s']+)`).FindAllSubmatch(text, -1) {
		answer, err := http.Get(string(m[1]))
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		if answer.StatusCode != 200 {
			t.Errorf("%s is answered with %s", m[1], answer.Status)
		}
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, out)
	if code := <-ended; code != 0 {
		t.Errorf("exit code %d", code)
	}
}
