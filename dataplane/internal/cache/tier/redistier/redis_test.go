package redistier

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/testkit/waittest"
)

func TestMain(m *testing.M) {
	// The library's cluster client leaves timed goroutines behind, which end within seconds.
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*call).DelayDo.func1"),
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*clusterClient)._refresh.func2"))
}

const patience = 20 * time.Second

// redis is a server of its own process.
type redis struct {
	t    *testing.T
	port int
	args []string
	cmd  *exec.Cmd
}

func startRedis(t *testing.T, args ...string) *redis {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("SKIP: ", err)
	}
	r := &redis{t: t, port: porttest.Port(t), args: args}
	r.start()
	t.Cleanup(r.stop)
	return r
}

func (r *redis) start() {
	dir := r.t.TempDir()
	file := filepath.Join(dir, "redis.conf") // a sentinel needs one
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		r.t.Fatal(err)
	}
	r.cmd = exec.Command("redis-server", append([]string{file, "--port", fmt.Sprint(r.port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", dir}, r.args...)...)
	if err := r.cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *redis) stop() {
	_ = r.cmd.Process.Kill()
	_ = r.cmd.Wait()
}

func (r *redis) open(t *testing.T) tier.Store {
	s := Open(Options{Host: "127.0.0.1", Port: r.port, DB: 1, Password: "s3cret", Timeout: time.Second, PoolSize: 100, Keepalive: time.Minute})
	waittest.Until(t, "Redis has the expected state", func() bool { return ping(s) == nil })
	return s
}

func ping(s tier.Store) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, err := s.Get(ctx, nil)
	return err
}

func TestContract(t *testing.T) {
	r := startRedis(t, "--requirepass", "s3cret")
	tiertest.Contract(t, r.open)
}

// Open does not wait for a Redis, and finds the one that comes, and the next one.
func TestRedisThatComesAndGoes(t *testing.T) {
	r := startRedis(t, "--requirepass", "s3cret")
	r.stop()
	s := Open(Options{Host: "127.0.0.1", Port: r.port, Password: "s3cret", Timeout: time.Second, PoolSize: 1, Keepalive: time.Minute})
	defer s.Close()
	if err := ping(s); err == nil {
		t.Fatal("an answer of nobody")
	}
	for range 2 {
		r.start()
		waittest.Until(t, "Redis has the expected state", func() bool { return ping(s) == nil })
		r.stop()
		waittest.Until(t, "Redis has the expected state", func() bool { return ping(s) != nil })
	}
	r.start()
}

// What is wrong is told without the password.
func TestRefusals(t *testing.T) {
	r := startRedis(t, "--requirepass", "another")
	s := Open(Options{Host: "127.0.0.1", Port: r.port, Password: "s3cret", Timeout: time.Second, PoolSize: 1, Keepalive: time.Minute})
	defer s.Close()
	var err error
	waittest.Until(t, "Redis has the expected state", func() bool { err = ping(s); return err != nil && strings.Contains(err.Error(), "WRONGPASS") })
	if strings.Contains(err.Error(), "s3cret") {
		t.Error(err)
	}
}

// REDIS_TLS is no use without a certificate that can be verified.
func TestCertificateIsVerified(t *testing.T) {
	stranger := httptest.NewTLSServer(nil)
	defer stranger.Close()
	s := Open(Options{Host: "127.0.0.1", Port: stranger.Listener.Addr().(*net.TCPAddr).Port, TLS: true, Timeout: time.Second, PoolSize: 1, Keepalive: time.Minute})
	defer s.Close()
	waittest.Until(t, "Redis has the expected state", func() bool {
		err := ping(s)
		return err != nil && strings.Contains(err.Error(), "certificate signed by unknown authority")
	})
}

// Who never answers the greeting of TLS, as a Redis without it, is given up, and is told.
func TestRedisWithoutTLS(t *testing.T) {
	r := startRedis(t)
	s := Open(Options{Host: "127.0.0.1", Port: r.port, TLS: true, Timeout: 50 * time.Millisecond, PoolSize: 1, Keepalive: time.Minute})
	defer s.Close()
	waittest.Until(t, "Redis has the expected state", func() bool {
		err := ping(s)
		return err != nil && strings.Contains(err.Error(), "REDIS_TLS")
	})
}

// A Redis that is full refuses what is put, and can still be read.
func TestFullRedis(t *testing.T) {
	r := startRedis(t, "--requirepass", "s3cret", "--maxmemory", "20mb", "--maxmemory-policy", "noeviction")
	s := r.open(t)
	defer s.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	key := func(i int) tier.Key { return tier.AnswerKey("", fmt.Append(nil, i)) }
	i := 0
	for ; i < 100; i++ {
		if err := s.Put(ctx, []tier.Record{{Key: key(i), Value: make([]byte, 1<<20), Keep: time.Minute}}); err != nil {
			break
		}
	}
	if got, err := s.Get(ctx, []tier.Key{key(0), key(i)}); i == 0 || i == 100 || err != nil || len(got[0]) != 1<<20 || got[1] != nil {
		t.Errorf("full after %d; %d and %d bytes, %v", i, len(got[0]), len(got[1]), err)
	}
}

func TestServerWithoutAuthDoesNotEchoThePassword(t *testing.T) {
	r := startRedis(t, "--rename-command", "AUTH", "OTHER1", "--rename-command", "HELLO", "OTHER2")
	s := Open(Options{Host: "127.0.0.1", Port: r.port, Password: "s3cret", Timeout: time.Second, PoolSize: 1, Keepalive: time.Minute})
	defer s.Close()
	var err error
	waittest.Until(t, "Redis has the expected state", func() bool { err = ping(s); return err != nil && strings.Contains(err.Error(), "unknown command") })
	if strings.Contains(err.Error(), "s3cret") {
		t.Error(err)
	}
}
