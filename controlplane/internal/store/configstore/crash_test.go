package configstore_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/broker"
	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/controlplane/linearizability"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// childDir makes the test binary the child of TestKill: a store over a real
// server in that directory, reached over HTTP.
const childDir = "APIPROXY_TEST_CHILD_DIR"

func TestMain(m *testing.M) {
	if dir := os.Getenv(childDir); dir != "" {
		fmt.Fprintln(os.Stderr, child(dir))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// call and answer are what goes to the child and comes back.
type call struct {
	linearizability.Input
	Author string
}

type answer struct {
	linearizability.Output
	Authors map[string]uint64 // of the history, for the kind "history"
	Error   string
}

func child(dir string) error {
	ctx := context.Background()
	store, _, err := open(ctx, dir)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	return http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c call
		if json.NewDecoder(r.Body).Decode(&c) != nil {
			return
		}
		_ = json.NewEncoder(w).Encode(do(ctx, store, c))
	}))
}

func open(ctx context.Context, dir string) (*configstore.Store, *broker.Broker, error) {
	b, err := broker.Open(ctx, broker.Options{DataDir: dir, Log: slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})})
	if err != nil {
		return nil, nil, err
	}
	store, err := configstore.Open(ctx, configstore.Options{
		Bucket: b.Bucket(wire.ConfigBucket), DataDir: dir, Now: time.Now, Log: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		OnDamage: func(d configstore.Damage) { damage.Store(&d) },
	})
	return store, b, err
}

// damage is what a store took for damage; a kill is none.
var damage atomic.Pointer[configstore.Damage]

var errStale = errors.New("another revision is in force")

func do(ctx context.Context, store *configstore.Store, c call) (a answer) {
	if d := damage.Load(); d != nil {
		return answer{Error: "damage: " + d.Problem.Error()}
	}
	fail := func(err error) answer {
		if errors.Is(err, errStale) {
			return answer{Output: linearizability.Output{Stale: true}}
		}
		return answer{Error: err.Error()}
	}
	switch c.Kind {
	case linearizability.Get:
		p, err := store.Current(ctx)
		if err != nil {
			return fail(err)
		}
		a.State = linearizability.State{Revision: p.Revision, A: p.Config.RateLimit.Global.Burst, B: p.Config.RateLimit.PerIP.Burst}
		return a
	case "history":
		list, err := store.History(ctx)
		if err != nil {
			return fail(err)
		}
		a.Authors = map[string]uint64{}
		for _, p := range list {
			a.Authors[p.Author] = p.Revision
		}
		return a
	}
	p, err := store.Publish(ctx, configstore.Change{Author: c.Author}, func(now document.Published) (*config.Document, error) {
		if c.Expect != 0 && c.Expect != now.Revision {
			return nil, errStale
		}
		base := []byte(`{}`)
		if now.Revision != 0 {
			base = now.Config.JSON()
		}
		parts := []string{fmt.Sprintf(`"global":{"rate":1,"burst":%d}`, c.A), fmt.Sprintf(`"per_ip":{"rate":1,"burst":%d}`, c.B)}
		switch c.Kind {
		case linearizability.PatchA:
			parts = parts[:1]
		case linearizability.PatchB:
			parts = parts[1:]
		}
		text, err := document.MergePatch(base, []byte(`{"rate_limit":{`+strings.Join(parts, ",")+`}}`))
		if err != nil {
			return nil, err
		}
		doc, _, err := config.Parse(text)
		return doc, err
	})
	if err != nil {
		return fail(err)
	}
	a.State.Revision = p.Revision
	return a
}

// process is a child that can be killed.
type process struct {
	cmd  *exec.Cmd
	addr string
}

func launch(t *testing.T, dir string) *process {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^$")
	cmd.Env = append(os.Environ(), childDir+"="+dir)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		_ = cmd.Process.Kill()
		t.Fatalf("the child does not start: %v, %v", err, cmd.Wait())
	}
	return &process{cmd, strings.TrimSpace(line)}
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

var client = &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

func (p *process) ask(c call) (a answer, err error) {
	body, _ := json.Marshal(c)
	resp, err := client.Post("http://"+p.addr, "application/json", strings.NewReader(string(body)))
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil {
		err = json.Unmarshal(data, &a)
	}
	if err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	return a, err
}

// doubtful is a change whose answer was lost.
type doubtful struct {
	*linearizability.Call
	author string
}

// TestKill: a controller that is killed twenty times while four clients change the
// configuration loses no acknowledged change, invents none, and never gives a
// revision twice.
func TestKill(t *testing.T) {
	const kills, clients = 20, 4
	dir := t.TempDir()
	p := launch(t, dir)
	defer func() { p.kill() }()
	first, err := p.ask(call{linearizability.Input{Kind: linearizability.Put, A: 1, B: 1}, "first"})
	if err != nil {
		t.Fatal(err)
	}
	h := linearizability.New(linearizability.State{Revision: first.State.Revision, A: 1, B: 1})
	var slowest time.Duration
	for round := range kills {
		var (
			wg    sync.WaitGroup
			mu    sync.Mutex
			doubt []doubtful
		)
		before := h.Len()
		for who := range clients {
			wg.Go(func() {
				known := uint64(0)
				for n := 0; ; n++ {
					in := linearizability.Input{
						Kind: []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.PatchA, linearizability.PatchB}[rand.IntN(4)],
						A:    1 + rand.Int64N(1e9), B: 1 + rand.Int64N(1e9),
					}
					if in.Kind != linearizability.Get && rand.IntN(2) == 0 {
						in.Expect = known
					}
					author := fmt.Sprint(round, "-", who, "-", n)
					c := h.Call(who, in)
					a, err := p.ask(call{in, author})
					if a.Error != "" {
						t.Error(err)
					}
					if err != nil {
						if in.Kind != linearizability.Get {
							mu.Lock()
							doubt = append(doubt, doubtful{c, author})
							mu.Unlock()
						}
						return
					}
					c.Done(a.Output)
					if !a.Stale {
						known = a.State.Revision
					}
				}
			})
		}
		more, tick := before+10+rand.IntN(40), time.NewTicker(time.Millisecond)
		for end := time.Now().Add(time.Minute); h.Len() < more && time.Now().Before(end); {
			<-tick.C
		}
		tick.Stop()
		p.kill()
		wg.Wait()
		start := time.Now()
		p = launch(t, dir)
		// A change whose answer was lost was made or was not: the history knows.
		past, err := p.ask(call{Input: linearizability.Input{Kind: "history"}})
		if err != nil {
			t.Fatal(err)
		}
		slowest = max(slowest, time.Since(start))
		for _, d := range doubt {
			if revision := past.Authors[d.author]; revision != 0 {
				d.Done(linearizability.Output{State: linearizability.State{Revision: revision}})
			}
		}
		c := h.Call(0, linearizability.Input{Kind: linearizability.Get})
		now, err := p.ask(call{Input: linearizability.Input{Kind: linearizability.Get}})
		if err != nil {
			t.Fatal(err)
		}
		c.Done(now.Output)
	}
	t.Logf("%d calls, %d kills, slowest return %v", h.Len(), kills, slowest)
	if err := h.Check(time.Minute, filepath.Join(os.TempDir(), "configstore-history.html")); err != nil {
		t.Fatal(err)
	}
	if slowest > 30*time.Second { // 3 s are promised, on an idle machine
		t.Fatalf("it took %v to be back", slowest)
	}
}

// BenchmarkPublish is a publication acknowledged: flushed by the store and in the
// file copy.
func BenchmarkPublish(b *testing.B) {
	store, server, err := open(b.Context(), b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	defer server.Close()
	var took []time.Duration
	for b.Loop() {
		start := time.Now()
		if a := do(b.Context(), store, call{linearizability.Input{Kind: linearizability.Put, A: 1, B: 1}, "bench"}); a.Error != "" {
			b.Fatal(a.Error)
		}
		took = append(took, time.Since(start))
	}
	percentiles(b, took)
}

func percentiles(b *testing.B, took []time.Duration) {
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "p50-ms")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "p99-ms")
}
