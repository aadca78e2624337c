package cluster

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// natsServer is Debian's nats-server, which is older than the embedded one, with the
// accounts and users that we ship. Its addresses hold the passwords.
type natsServer struct {
	forNodes, forController string
	passwords               []string
	process                 *rig.Process
}

func startNATS(t *testing.T) *natsServer {
	t.Helper()
	return startEditedNATS(t, func(users string) string { return users })
}

func startEditedNATS(t *testing.T, edit func(users string) string) *natsServer {
	t.Helper()
	program, err := exec.LookPath("nats-server")
	if err != nil {
		e2e.Unavailable(t, "nats-server is not installed (Debian: apt-get install nats-server); an external NATS was not tried")
	}
	users, err := os.ReadFile("../../../deploy/nats/users.conf")
	if err != nil {
		t.Fatal(err)
	}
	ofNode, ofController := "n"+rand.Text(), "c"+rand.Text()
	dir := t.TempDir()
	text := fmt.Sprintf("listen: \"127.0.0.1:-1\"\nports_file_dir: %q\njetstream: {store_dir: %q}\nmax_payload: 3MB\n%s", dir, dir, edit(string(users)))
	file := filepath.Join(dir, "nats.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &natsServer{passwords: []string{ofNode, ofController}}
	s.process, err = rig.Run(program, []string{"NATS_NODE_PASSWORD=" + ofNode, "NATS_CONTROLLER_PASSWORD=" + ofController}, "-c", file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.process.Kill()
		if text := s.process.Output(); t.Failed() {
			t.Logf("nats-server:\n%s", text[max(0, len(text)-5000):])
		}
	})
	e2e.Eventually(t, "nats-server listens", func() bool {
		var ports struct{ NATS []string }
		text, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("nats-server_%d.ports", s.process.PID())))
		if err != nil || json.Unmarshal(text, &ports) != nil || len(ports.NATS) == 0 {
			return false
		}
		s.forNodes = strings.Replace(ports.NATS[0], "//", "//node:"+ofNode+"@", 1)
		s.forController = strings.Replace(ports.NATS[0], "//", "//controller:"+ofController+"@", 1)
		return true
	}, nil)
	return s
}

// use makes it the NATS of a cluster.
func (s *natsServer) use(o *cluster.Options) {
	o.Control = func(o *controller.Options) { o.NATSURL, o.NATSSecret = s.forController, "" }
	o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.NATSURL, o.NATSSecret = 0, s.forNodes, "" }
}

// A cluster over an external NATS: changes arrive, breakers open, and a NATS that
// is frozen for a while costs no request and no node.
func TestExternalNATS(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	b := start(t, 3, clustertest.HighLimits, s.use)
	requests := b.StartTraffic(60, b.URLs("/zerion/test")...)
	if o := b.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":900000}`); o.Applied != 3 {
		t.Errorf("%+v", o)
	}
	b.API("POST", "/api/v1/breakers/coingecko/trip", `{"reason":"test"}`)
	b.Everywhere("coingecko", "open")
	if _, err := b.Try("GET", b.URL(2)+"/coingecko/test", "", "X-Request-ID", "mine"); err != nil {
		t.Fatal(err)
	}
	if r := b.Explained("mine"); r.Node != b.Nodes[2].ID() || r.ErrorType != "circuit_breaker" {
		t.Errorf("%+v", r)
	}

	if err := s.process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	b.Eventually("the controller notices", func() bool {
		a, err := b.Try("GET", b.ControlURL()+"/ready", "")
		return err == nil && a.Status == 503
	})
	if err := s.process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	b.Converged(3)
	if o := b.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":800000}`); o.Applied != 3 {
		t.Errorf("afterwards: %+v", o)
	}
	if n := b.Metric(b.ControlURL(), `api_proxy_control_events_total{event="node_left"}`); n != 0 {
		t.Errorf("%v nodes were taken for dead", n)
	}
	requests.End(t, 50)
	for _, secret := range s.passwords {
		if log := b.Log("controller", "control.log") + b.Log("node-1", "error.log"); strings.Contains(log, secret) {
			t.Error("a password is in the log")
		}
	}
}
