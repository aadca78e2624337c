package efficiency

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/fakeprovider/sockets"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// testbed is a fake provider with a cluster or nginx in front of it.
type testbed struct {
	provider   *evm.Provider
	sockets    sockets.Provider // at /ws
	events     eventSource      // at /chat/completions
	handshakes atomic.Int64
	upstream   string // its URL
	dir        string
	trusted    string // the file with the certificate of the upstream
	urls       []string
	processes  []*rig.Process
	client     *http.Client
	serial     atomic.Int64 // makes calls unique
	cleanup    []func()
}

// front starts what stands before the provider of a testbed.
type front func(ctx context.Context, r *testbed) error

const testbedConfig = `rate_limit: {global: %[1]s, per_ip: %[1]s, per_provider: {eth: %[1]s}}
proxy: {%[2]s}
plans:
  metered:
    windows: {second: {limit: 100M, per: 1s}, month: {limit: 1000G, per: month}}
    costs: [{rpc: eth_blockNumber, cost: 10}, {rpc: eth_call, cost: 26}, {rpc: eth_getLogs, cost: 60}, {path: "*", cost: 20}]
    pushed: {per_byte: 0.04}
providers:
  eth: {upstream: "%[3]s", auth: {type: none}, protocol: jsonrpc, plan: metered, %[4]s}
  llm: {preset: openai, upstream: "%[3]s", auth: {type: none}}
`

// ours is a controller with nodes, or a standalone node if there are 0; proxy and provider are
// settings in YAML's flow style.
func (e *Efficiency) ours(nodes int, proxy string, provider ...string) front {
	return clusterFront(e.Bin, nodes, proxy, provider...)
}

// clusterFront is [Efficiency.ours] with the programs in bin.
func clusterFront(bin string, nodes int, proxy string, provider ...string) front {
	return func(ctx context.Context, r *testbed) error {
		const unlimited = "{rate: 1000000, burst: 1000000}"
		config := fmt.Appendf(nil, testbedConfig, unlimited, proxy, r.upstream, strings.Join(provider, ", "))
		return r.startCluster(ctx, bin, nodes, config, "/eth/")
	}
}

// startCluster starts the programs in bin. The URLs of the testbed are that path at each node.
func (r *testbed) startCluster(ctx context.Context, bin string, nodes int, config []byte, path string) error {
	c, err := rig.New(rig.Options{
		Dir: r.dir, Bin: bin, Token: "efficiency-admin-token", Secret: "efficiency-nats-secret",
		Seed: config, SeedNodes: true,
		ControllerEnv: os.Environ(), NodeEnv: append(os.Environ(), "SSL_CERT_FILE="+r.trusted), NodeFlags: []string{"--debug-admitted-at"},
	}, min(nodes, 1), max(nodes, 1))
	if err != nil {
		return err
	}
	r.cleanup = append(r.cleanup, c.Close)
	if err := c.Start(); err != nil {
		return err
	}
	for _, s := range slices.Concat(c.Controllers, c.Nodes) {
		r.processes = append(r.processes, s.Process)
	}
	for _, n := range c.Nodes {
		r.urls = append(r.urls, n.URL()+path)
	}
	if nodes > 0 {
		err = c.AwaitNodes(ctx, nodes)
	}
	rig.Sleep(ctx, 700*time.Millisecond) // The first shares settle meanwhile.
	return err
}

const testbedNginx = `daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
worker_rlimit_nofile 8192;
events { worker_connections 8192; }
http {
	access_log access.log;
	client_body_temp_path tmp;
	proxy_temp_path tmp;
	fastcgi_temp_path tmp;
	scgi_temp_path tmp;
	uwsgi_temp_path tmp;
	upstream provider { server %s; keepalive 32; }
	server {
		listen 127.0.0.1:%d;
		proxy_http_version 1.1;
		proxy_set_header Connection "";
		proxy_max_temp_file_size 0;
		proxy_read_timeout 10m; # Streams are silent until all are open.
		location / { proxy_pass https://provider; }
		location /ws {
			proxy_pass https://provider;
			proxy_set_header Upgrade $http_upgrade;
			proxy_set_header Connection upgrade;
		}
	}
}
`

func nginxFront(_ context.Context, r *testbed) error {
	port, release, err := porttest.Reserve()
	if err != nil {
		return err
	}
	r.cleanup = append(r.cleanup, release)
	config := filepath.Join(r.dir, "nginx.conf")
	if err := os.WriteFile(config, fmt.Appendf(nil, testbedNginx, strings.TrimPrefix(r.upstream, "https://"), port), 0o600); err != nil {
		return err
	}
	p, err := rig.Run("nginx", nil, "-p", r.dir, "-c", config)
	if err != nil {
		return err
	}
	r.processes = []*rig.Process{p}
	r.urls = []string{fmt.Sprintf("http://127.0.0.1:%d/", port)}
	r.cleanup = append(r.cleanup, p.Kill)
	return nil
}

// startTestbed puts the provider behind TLS, and returns once every address serves calls.
func (e *Efficiency) startTestbed(ctx context.Context, p *evm.Provider, f front) (*testbed, error) {
	return e.startTestbedWith(ctx, p, f, (*httptest.Server).StartTLS)
}

func (e *Efficiency) startTestbedWith(ctx context.Context, p *evm.Provider, f front, listen func(*httptest.Server)) (*testbed, error) {
	dir, err := os.MkdirTemp(e.Dir, "efficiency-")
	if err != nil {
		return nil, err
	}
	r := &testbed{provider: p, client: &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 1000, ResponseHeaderTimeout: time.Minute}}}
	mux := http.NewServeMux()
	mux.Handle("/", p)
	mux.Handle("/ws", &r.sockets)
	mux.Handle("/chat/completions", &r.events)
	s := httptest.NewUnstartedServer(mux)
	s.Config.ErrorLog = log.New(io.Discard, "", 0) // cancelled handshakes are expected
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			r.handshakes.Add(1)
		}
	}
	listen(s)
	r.upstream, r.cleanup = s.URL, []func(){func() { _ = os.RemoveAll(dir) }, s.Close, r.client.CloseIdleConnections}
	if r.dir, err = filepath.Abs(dir); err == nil && s.TLS != nil {
		r.trusted, err = rig.WriteTrusted(r.dir, s.Certificate().Raw)
	}
	if err == nil {
		err = f(ctx, r)
	}
	for node := 0; err == nil && node < len(r.urls); node++ {
		rig.Poll(context.WithoutCancel(ctx), 10*time.Second, 100*time.Millisecond, func() bool {
			err = r.send(ctx, node, r.unique())
			return err == nil || ctx.Err() != nil
		})
	}
	if err != nil {
		r.stop()
		for _, p := range r.processes {
			err = fmt.Errorf("%w\n%s", err, p.Output())
		}
		return nil, err
	}
	return r, nil
}

func (r *testbed) stop() {
	for i := len(r.cleanup) - 1; i >= 0; i-- {
		r.cleanup[i]()
	}
}

// rpcCall makes a call; params is a format for the elements of its array.
func rpcCall(method, params string, args ...any) evm.Call {
	c := evm.Call{Method: method}
	if err := json.Unmarshal([]byte("["+fmt.Sprintf(params, args...)+"]"), &c.Params); err != nil {
		panic(err) // the formats are constants
	}
	return c
}

// archived is a block that has long been final.
const archived = evm.FirstHead - 1_000_000

// unique is a small call that the testbed has not seen.
func (r *testbed) unique() evm.Call {
	return rpcCall("eth_getBalance", `"0x%040x","%#x"`, r.serial.Add(1), archived)
}

// userAgent tells the callers' requests from those that a node makes for itself.
const userAgent = "efficiency"

// reply is the result of a call, or its JSON-RPC error.
type reply struct {
	Result json.RawMessage
	Error  *evm.Error
}

// send makes a call that must have a result.
func (r *testbed) send(ctx context.Context, node int, c evm.Call) error {
	got, err := r.exchange(ctx, node, c)
	if err == nil && got.Error != nil {
		return fmt.Errorf("%s: %s", c.Method, got.Error.Message)
	}
	return err
}

// exchange makes a call at a node. Like most clients it accepts gzip.
func (r *testbed) exchange(ctx context.Context, node int, c evm.Call) (reply, error) {
	id := r.serial.Add(1)
	params, err := json.Marshal(c.Params)
	if err != nil {
		return reply{}, err
	}
	body := fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":%s}`, id, c.Method, params)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.urls[node%len(r.urls)], strings.NewReader(body))
	if err != nil {
		return reply{}, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", userAgent)
	resp, err := r.client.Do(req)
	if err != nil {
		return reply{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	var got struct {
		ID int64
		reply
	}
	if err == nil && (resp.StatusCode != http.StatusOK || json.Unmarshal(text, &got) != nil || got.ID != id || (got.Result == nil) == (got.Error == nil)) {
		err = fmt.Errorf("%s: %s %.200q", c.Method, resp.Status, text)
	}
	return got.reply, err
}

// volley is how a number of calls went.
type volley struct {
	rig.Results
	failed   int
	err      error // the first failure
	requests int64 // that the provider saw meanwhile
}

// fire sends n calls, one every gap, with at most open of them in flight.
func (r *testbed) fire(ctx context.Context, n, open int, gap time.Duration, next func() evm.Call) (v volley) {
	before := r.provider.Requests.Load()
	v.Results = rig.Load{Schedule: rig.Every(gap, 1), Count: n, MaxOpen: open, Send: func(q rig.Request) rig.Response {
		if err := r.send(ctx, q.Number, next()); err != nil {
			return rig.Response{Err: err}
		}
		return rig.Response{Status: http.StatusOK}
	}}.Run(ctx)
	v.requests = r.provider.Requests.Load() - before
	failed := v.Without(http.StatusOK)
	v.failed, v.err = len(failed), ctx.Err()
	if len(failed) > 0 {
		v.err = failed[0].Err
	}
	return v
}

// resources sums up the CPU time and anonymous memory of the processes, the controller included.
func (r *testbed) resources() (all rig.Resources, err error) {
	for _, p := range r.processes {
		used, err := rig.ReadResources(p.PID())
		if err != nil {
			return all, err
		}
		all.CPU += used.CPU
		all.Anonymous += used.Anonymous
	}
	return all, nil
}
