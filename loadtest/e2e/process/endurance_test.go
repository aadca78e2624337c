// Package process runs the real node program through what wears a process
// out: a million clients, rotated and full logs, slow callers and a storm of
// signals. The node is judged from outside, by its answers, its logs, its
// metrics, what the kernel says of its memory, and by the oracle.
package process

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/process"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// patience is how long anything that has to happen may take.
const patience = 30 * time.Second

// startProvider runs the oracle.
func startProvider(t *testing.T) *fakeprovider.Server {
	t.Helper()
	s := fakeprovider.New(fakeprovider.Options{})
	if err := s.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// program is a running node.
type program struct {
	*process.Process
	*e2e.Client
	addr string // of its only port
}

// run runs the node's program with a configuration until the end of the test.
// --log-dir is given by the test; data stay in a folder of its own.
func run(t *testing.T, config, logDir string, flags ...string) *program {
	t.Helper()
	return runIn(t, nil, config, logDir, flags...)
}

// runIn is run with more environment variables.
func runIn(t *testing.T, environment map[string]string, config, logDir string, flags ...string) *program {
	t.Helper()
	dir := t.TempDir()
	configFile := filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(configFile, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	all := []string{"ZERION_API_KEY=" + fakeprovider.DemoZerionKey, "COINGECKO_API_KEY=" + fakeprovider.DemoCoinGeckoKey}
	for name, value := range environment {
		all = append(all, name+"="+value)
	}
	p, err := process.Run("dataplane", all,
		append([]string{"--config", configFile, "--listen", "127.0.0.1:0",
			"--drain-delay", "0s", "--drain-timeout", "1s", "--data-dir", dir, "--log-dir", logDir}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	c := e2e.NewClient(t)
	c.State = p.Output
	t.Cleanup(func() {
		c.Transport.CloseIdleConnections()
		if err := p.Stop(); err != nil {
			t.Error(err)
		}
	})
	addr, err := p.Find(regexp.MustCompile(`msg="node started".* address=(\S+)`))
	if err != nil {
		t.Fatal(err)
	}
	return &program{p, c, addr}
}

func (p *program) dial() net.Conn {
	p.T.Helper()
	c, err := net.Dial("tcp", p.addr)
	if err != nil {
		p.T.Fatal(err)
	}
	if err := c.SetDeadline(time.Now().Add(4 * patience)); err != nil {
		p.T.Fatal(err)
	}
	return c
}

func (p *program) get(path string) (status int, body string, err error) {
	a, err := p.Try("GET", "http://"+p.addr+path, "")
	return a.Status, a.Body, err
}

// metrics are the samples of a scrape by series.
func (p *program) metrics() map[string]float64 {
	p.T.Helper()
	return e2e.Series(p.T, p.Get("http://"+p.addr+"/metrics").Body)
}

// rss is the resident memory in bytes.
func (p *program) rss() int { return p.memory("VmRSS") }

// memory is a figure of the process's status in bytes.
func (p *program) memory(name string) int {
	p.T.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		p.T.Fatal(err)
	}
	m := regexp.MustCompile(name + `:\s*(\d+) kB`).FindSubmatch(text)
	if m == nil {
		p.T.Fatalf("no %s in %s", name, text)
	}
	kb, err := strconv.Atoi(string(m[1]))
	if err != nil {
		p.T.Fatal(err)
	}
	return kb << 10
}

func mb(bytes int) float64 { return float64(bytes) / 1e6 }
