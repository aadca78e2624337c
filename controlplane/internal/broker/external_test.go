package broker

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/wire"
)

// What we ship for an external server: a whole configuration, and the accounts and
// users of a cluster, where all nodes share one user.
const (
	example = "../../../deploy/examples/nats-server.conf"
	users   = "../../../deploy/nats/users.conf"
)

// controllerSecret is the controllers' at an external server. Nodes do not have it.
const controllerSecret = "c0ntroller-of-the-tests"

// secrets puts into the environment what the configurations take from there.
func secrets(t *testing.T) {
	t.Helper()
	for name, value := range map[string]string{
		"APIPROXY_NATS_SECRET": secret, "APIPROXY_NATS_CONTROLLER_SECRET": controllerSecret,
		"NATS_NODE_PASSWORD": secret, "NATS_CONTROLLER_PASSWORD": controllerSecret,
	} {
		t.Setenv(name, value)
	}
}

func exampleOptions(t *testing.T) *server.Options {
	t.Helper()
	secrets(t)
	opts, err := server.ProcessConfigFile(example)
	if err != nil {
		t.Fatal(err)
	}
	return opts
}

// TestExample: the example gives the permissions that the own server gives, and
// the same care for what is written.
func TestExample(t *testing.T) {
	opts := exampleOptions(t)
	if !opts.SyncAlways || opts.MaxPayload != wire.MaxMessage+1024 || opts.PingInterval != time.Second || opts.MaxPingsOut != 2 {
		t.Errorf("%+v", opts)
	}
	nodes := 0
	for _, u := range opts.Users {
		if u.Username == "controller" {
			if u.Password != controllerSecret || u.Account.Name != "CONTROL" {
				t.Errorf("the controller has the password %s in the account %s", u.Password, u.Account.Name)
			}
			continue
		}
		nodes++
		if u.Account.Name != nodesAccount {
			t.Errorf("%s is in the account %s", u.Username, u.Account.Name)
		}
		equal(t, u, permissions(u.Username))
	}
	if nodes != 2 {
		t.Errorf("%d nodes", nodes)
	}
}

// TestUsers: so do the users of a cluster, for all ids together.
func TestUsers(t *testing.T) {
	secrets(t)
	opts, err := server.ProcessConfigFile(users)
	if err != nil {
		t.Fatal(err)
	}
	for _, u := range opts.Users {
		if u.Username == "node" {
			want := permissions("*")
			want.Subscribe.Allow[0] = "_INBOX.>"
			equal(t, u, want)
		}
	}
	if len(opts.Users) != 2 {
		t.Errorf("%d users", len(opts.Users))
	}
}

func equal(t *testing.T, u *server.User, want *server.Permissions) {
	t.Helper()
	got := u.Permissions
	for _, p := range []*server.Permissions{got, want} {
		slices.Sort(p.Publish.Allow)
		slices.Sort(p.Subscribe.Allow)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s:\n%+v %+v\nwant\n%+v %+v", u.Username, got.Publish, got.Subscribe, want.Publish, want.Subscribe)
	}
}

// external runs a server of the example in this process.
func external(t *testing.T, opts *server.Options) *server.Server {
	t.Helper()
	opts.NoSigs, opts.NoLog = true, true
	s, err := server.NewServer(opts)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(deadline) {
		t.Fatal("the server does not start")
	}
	return s
}

func TestExternal(t *testing.T) {
	opts := exampleOptions(t)
	opts.Port, opts.StoreDir = server.RANDOM_PORT, t.TempDir()
	url := external(t, opts).ClientURL()
	contract(t, open(t, Options{URL: url, Secret: controllerSecret}), false)
	if _, err := dial(url, "controller", secret); !errors.Is(err, nats.ErrAuthorization) {
		t.Fatalf("a node is the controller: %v", err)
	}
	brief, cancel := context.WithTimeout(within(t), 300*time.Millisecond)
	defer cancel()
	if _, err := Open(brief, Options{URL: strings.Replace(url, "//", "//controller:canary@", 1)}); err == nil || strings.Contains(err.Error(), "canary") || !strings.Contains(err.Error(), "--nats-url") {
		t.Fatalf("a wrong password in the URL: %v", err)
	}
}

// TestPatience: it is for a server that is away. One that is there and slow ends no start,
// which would begin again and give it more to do.
func TestPatience(t *testing.T) {
	opts := exampleOptions(t)
	opts.Port, opts.StoreDir = server.RANDOM_PORT, t.TempDir()
	b, err := attach(within(t), Options{URL: external(t, opts).ClientURL(), Secret: controllerSecret})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	b.opts.Patience = time.Nanosecond
	if err := b.ensureBuckets(within(t)); err != nil {
		t.Fatal(err)
	}
}

// TestSharedAccount: who puts nodes into the controller's account is told, once.
func TestSharedAccount(t *testing.T) {
	secrets(t)
	shared := &server.Options{Users: []*server.User{{Username: "controller", Password: controllerSecret}, {Username: "node-1", Password: secret}}, JetStream: true}
	apart := exampleOptions(t)
	for name, opts := range map[string]*server.Options{"shared": shared, "apart": apart} {
		opts.Host, opts.Port, opts.StoreDir = "127.0.0.1", server.RANDOM_PORT, t.TempDir()
		s := open(t, Options{URL: external(t, opts).ClientURL(), Secret: controllerSecret})
		reports := make(chan string, 10)
		if err := s.OnReport(func(node string, _ []byte) { reports <- node }); err != nil {
			t.Fatal(err)
		}
		_ = s.conn().FlushWithContext(within(t))
		n := s.node("node-1")
		for range 3 {
			_ = n.Publish(wire.ReportSubject("node-1"), []byte("x"))
			expect(t, reports, "node-1")
		}
		want := map[string]int{"shared": 1, "apart": 0}[name]
		if got := strings.Count(s.logged(), "deploy/nats/users.conf"); got != want {
			t.Errorf("%s: told %d times, want %d", name, got, want)
		}
	}
}

// TestExternalUsers: where all nodes share a user, they can change nothing either.
func TestExternalUsers(t *testing.T) {
	secrets(t)
	opts, err := server.ProcessConfigFile(users)
	if err != nil {
		t.Fatal(err)
	}
	opts.Port, opts.StoreDir, opts.JetStream, opts.MaxPayload = server.RANDOM_PORT, t.TempDir(), true, wire.MaxMessage+1024
	testAbuse(t, open(t, Options{URL: external(t, opts).ClientURL(), Secret: controllerSecret}), "node")
}

// TestLostQuestion: a cluster without a leader drops what it is asked. Here
// somebody else hears the first question and says nothing, until JetStream is there.
func TestLostQuestion(t *testing.T) {
	opts := exampleOptions(t)
	opts.Port, opts.StoreDir, opts.JetStream = server.RANDOM_PORT, t.TempDir(), false
	s := external(t, opts)
	deaf := must(dial(s.ClientURL(), "controller", controllerSecret))
	defer deaf.Close()
	questions := must(deaf.SubscribeSync("$JS.API.>"))
	if err := deaf.Flush(); err != nil {
		t.Fatal(err)
	}
	result := make(chan error, 1)
	go func() {
		b, err := Open(within(t), Options{URL: s.ClientURL(), Secret: controllerSecret})
		if err == nil {
			b.Close()
		}
		result <- err
	}()
	if _, err := questions.NextMsg(deadline); err != nil {
		t.Fatal(err)
	}
	if err := s.EnableJetStream(&server.JetStreamConfig{StoreDir: opts.StoreDir, MaxMemory: 1 << 28, MaxStore: 1 << 30}); err != nil {
		t.Fatal(err)
	}
	deaf.Close()
	if err := <-result; err != nil {
		t.Fatal(err)
	}
}

// TestServerRestarted: an external server that comes back without its memory gets
// its buckets again, and reports are heard.
func TestServerRestarted(t *testing.T) {
	opts := exampleOptions(t)
	opts.Port, opts.StoreDir = porttest.Port(t), t.TempDir()
	first := external(t, opts)

	states, reports := make(chan bool, 100), make(chan string, 100)
	s := open(t, Options{URL: first.ClientURL(), Secret: controllerSecret, OnState: func(connected bool) { states <- connected }})
	ctx := within(t)
	must(s.Bucket(wire.ConfigBucket).Put(ctx, "lasts", []byte("1")))
	must(s.Bucket(wire.BreakerBucket).Put(ctx, "vanishes", []byte("1")))
	if err := s.OnReport(func(node string, _ []byte) { reports <- node }); err != nil {
		t.Fatal(err)
	}

	first.Shutdown()
	first.WaitForShutdown()
	if <-states {
		t.Fatal("connected")
	}
	if s.Connected() {
		t.Fatal("still connected")
	}
	brief, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	if _, err := s.Bucket(wire.ConfigBucket).Put(brief, "k", nil); !errors.Is(err, kv.ErrUnavailable) {
		t.Fatalf("a write to nobody: %v", err)
	}
	if err := s.Answer("node-1", nil); !errors.Is(err, kv.ErrUnavailable) {
		t.Fatalf("an answer to nobody: %v", err)
	}

	external(t, opts)
	for connected := range states {
		if connected {
			break
		}
	}
	if _, err := s.Bucket(wire.BreakerBucket).Get(ctx, "vanishes"); !errors.Is(err, kv.ErrNotFound) {
		t.Fatalf("memory: %v", err)
	}
	if e, err := s.Bucket(wire.ConfigBucket).Get(ctx, "lasts"); err != nil || string(e.Value) != "1" {
		t.Fatalf("disk: %s %v", e.Value, err)
	}
	must(s.Bucket(wire.BreakerBucket).Put(ctx, "new", []byte("1")))
	n := s.node("node-1")
	_ = n.Publish(wire.ReportSubject("node-1"), []byte("x"))
	expect(t, reports, "node-1")
}
