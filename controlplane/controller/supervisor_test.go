package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/testkit/porttest"
)

func startSupervisor(t *testing.T, o Options) *Supervisor {
	t.Helper()
	s, err := NewSupervisor(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	s.patience = 100 * time.Millisecond
	if err := s.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	return s
}

// ask sends a request to a supervisor.
func ask(t *testing.T, s *Supervisor, path string) (code int, text string) {
	t.Helper()
	return call(t, &supervised{s.newest.Load(), s}, "GET", path, "")
}

// A NATS that is away ends no controller: it says what it waits for.
func TestWaitsForNATS(t *testing.T) {
	at := porttest.Addr(t)
	o := options(t, t.TempDir())
	o.NATSURL = "nats://" + at
	s := startSupervisor(t, o)
	for path, want := range map[string]int{"/health": 200, "/metrics": 200, "/ready": 503, "/status": 503, "/api/v1/limits": 503} {
		code, text := ask(t, s, path)
		if code != want || path != "/metrics" && !strings.Contains(text, "cannot connect to NATS") {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
	if err := s.Reload(); err != nil {
		t.Error(err)
	}
}

// Where nothing is wrong a supervised controller leads like any other.
func TestSupervisorLeads(t *testing.T) {
	s := startSupervisor(t, options(t, t.TempDir()))
	for _, path := range []string{"/health", "/ready", "/status", "/api/v1/limits"} {
		if code, text := ask(t, s, path); code != 200 {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
}

// logHook calls a function with each line of a log.
type logHook func(line string)

func (h logHook) Write(line []byte) (int, error) {
	h(string(line))
	return len(line), nil
}

// A controller that leads is not ready while it still builds its API.
func TestNotReadyBeforeTheAPI(t *testing.T) {
	var s *Supervisor
	var whileBuilding int
	o := options(t, t.TempDir())
	o.AdminToken = ""
	o.Log = slog.NewTextHandler(logHook(func(line string) {
		if strings.Contains(line, "there is no admin token") { // httpapi.New logs this.
			whileBuilding, _ = ask(t, s, "/ready")
		}
	}), nil)
	s, err := NewSupervisor(o)
	if err != nil {
		t.Fatal(err)
	}
	s.patience = startTime
	err = errors.Join(s.Start(t.Context()), s.Stop(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	if whileBuilding != 503 {
		t.Errorf("/ready returns %d, want 503", whileBuilding)
	}
}

// A wrong flag ends the start.
func TestSupervisorRefuses(t *testing.T) {
	used, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = used.Close() }()
	for want, change := range map[string]func(*Options){
		"--listen":      func(o *Options) { o.Listen = used.Addr().String() },
		"--nats-listen": func(o *Options) { o.NATSListen = used.Addr().String() },
		"--cluster-listen": func(o *Options) {
			o.ClusterListen = used.Addr().String()
			o.ClusterPeers = strings.Join(append(porttest.Addrs(t, 2), o.ClusterListen), ",")
		},
	} {
		o := options(t, t.TempDir())
		change(&o)
		s, err := NewSupervisor(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Start(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// With LeadsOnce, even an error that passes ends the start.
func TestLeadsOnceReturnsTheFirstError(t *testing.T) {
	o := options(t, t.TempDir())
	o.NATSURL = "nats://" + porttest.Addr(t)
	c, err := newSupervised(o)
	if err != nil {
		t.Fatal(err)
	}
	c.patience = 100 * time.Millisecond
	if err := c.Start(t.Context()); !passes(err) || !strings.Contains(err.Error(), "cannot connect to NATS") {
		t.Errorf("Start: %v", err)
	}
}

func TestWhatPasses(t *testing.T) {
	for err, want := range map[error]bool{
		kv.ErrUnavailable: true, kv.ErrFull: true, kv.ErrConflict: true, syscall.ENOSPC: true, context.DeadlineExceeded: true,
		errors.New("--nats-listen is wrong"): false,
	} {
		if passes(fmt.Errorf("more: %w", err)) != want {
			t.Errorf("%v: want %t", err, want)
		}
	}
}
