package bus

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

// startNATS runs the nats-server of this machine, with the buckets of the shared cache as
// the controller makes them.
func startNATS(t *testing.T, flags ...string) (url string) {
	t.Helper()
	if _, err := exec.LookPath("nats-server"); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("SKIP: ", err)
	}
	port := porttest.Port(t)
	cmd := exec.Command("nats-server", "-a", "127.0.0.1", "-p", fmt.Sprint(port), "-js", "-sd", t.TempDir())
	cmd.Args = append(cmd.Args, flags...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	url = fmt.Sprintf("nats://127.0.0.1:%d", port)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	nc, err := nats.Connect(url)
	for ; err != nil && ctx.Err() == nil; nc, err = nats.Connect(url) {
		<-time.After(10 * time.Millisecond)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	for bucket, age := range map[string]time.Duration{wire.AnswersBucket: time.Hour, wire.ClaimsBucket: tier.ClaimTime} {
		for {
			_, err := js.CreateStream(ctx, jetstream.StreamConfig{
				Name: wire.Stream(bucket), Subjects: []string{wire.KeySubject(bucket, ">")}, Storage: jetstream.MemoryStorage,
				MaxBytes: 16 << 20, MaxAge: age, Duplicates: min(age, time.Second), MaxMsgsPerSubject: 1, Discard: jetstream.DiscardOld, AllowDirect: true,
			})
			if err == nil {
				break
			}
			if ctx.Err() != nil {
				t.Fatal(err)
			}
		}
	}
	return url
}

func TestTierContract(t *testing.T) {
	url := startNATS(t)
	n := 0
	tiertest.Contract(t, func(t *testing.T) tier.Store {
		n++
		s, err := OpenTier(Options{URL: url, Node: fmt.Sprint("n", n), Key: fixedKey("")})
		if err != nil {
			t.Fatal(err)
		}
		waittest.Until(t, "the shared cache responds", func() bool {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			_, err = s.Get(ctx, nil)
			return err == nil
		}, func() string { return err.Error() })
		return s
	})
}

// A node opens its shared cache while it starts, which a silent NATS must not delay.
func TestOpenTierDoesNotWait(t *testing.T) {
	for range 50 {
		url, greet := silentServer(t)
		s, err := OpenTier(Options{URL: url, Node: "n", Key: fixedKey(""), patience: testPatience})
		if err != nil {
			t.Fatal(err)
		}
		runtime.Gosched() // lets the library begin an attempt, if it may
		s.Listen("id", func([]byte) {}, func() {})
		greet()
		s.Close()
	}
}

func TestAtLeast(t *testing.T) {
	for version, want := range map[string]bool{"2.9.10": false, "2.10.29": false, "2.11.0": true, "2.15.2-beta": true, "3.0.0": true, "": false} {
		if got := atLeast(version, ownTime); got != want {
			t.Errorf("%s: %v", version, got)
		}
	}
}

// With permissions that were written for an earlier release the shared cache works, and the
// operator is told what to add.
func TestTierWithoutPermissionToInvalidate(t *testing.T) {
	conf := t.TempDir() + "/nats.conf"
	users := `no_auth_user: admin
authorization {users: [{user: admin, password: x}, {user: n, password: x, permissions: {publish: "$JS.>", subscribe: "_INBOX.>"}}]}`
	if err := os.WriteFile(conf, []byte(users), 0o600); err != nil {
		t.Fatal(err)
	}
	told := make(chan string, 8)
	s, err := OpenTier(Options{URL: startNATS(t, "-c", conf), Node: "n", Key: fixedKey("x"), Trouble: func(what string, _ error) { told <- what }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.Listen("id", func([]byte) {}, func() {})
	select {
	case what := <-told:
		if !strings.Contains(what, "cache.invalidate.*") {
			t.Error(what)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("the missing permission was not reported")
	}
	if err := s.Send(t.Context(), tier.AllNodes, [][]byte{{1}}); err != nil || s.bus.conn().Stats().OutMsgs != 0 {
		t.Errorf("it publishes without permission: %v", err)
	}
	if _, err := s.Get(t.Context(), nil); err != nil {
		t.Error(err)
	}
}
