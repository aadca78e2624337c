// Package process runs the real node program through what wears a process
// out: a million clients, rotated and full logs, slow callers and a storm of
// signals. The node is judged from outside, by its answers, its logs, its
// metrics, what the kernel says of its memory, and by the oracle.
package process

import (
	"net"
	"runtime"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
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
	*rig.Process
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
	o := rig.Options{Seed: []byte(config), NodeEnv: rig.DemoKeys(), NodeFlags: append([]string{"--drain-timeout", "1s", "--log-dir", logDir}, flags...)}
	for name, value := range environment {
		o.NodeEnv = append(o.NodeEnv, name+"="+value)
	}
	p := rig.NewForTest(t, o, 0, 1).Nodes[0]
	p.OwnID = true // several may share a Redis
	if err := p.Start(); err != nil {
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
	return &program{p.Process, c, p.Addr}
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
func (p *program) rss() int { return int(p.resources().Resident) }

func (p *program) resources() rig.Resources {
	p.T.Helper()
	needProc(p.T)
	r, err := rig.ReadResources(p.PID())
	if err != nil {
		p.T.Fatal(err)
	}
	return r
}

func needProc(tb testing.TB) {
	tb.Helper()
	if runtime.GOOS != "linux" {
		tb.Skip("SKIP: this measurement needs /proc")
	}
}

func mb(bytes int) float64 { return float64(bytes) / 1e6 }
