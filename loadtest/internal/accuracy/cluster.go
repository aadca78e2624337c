package accuracy

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

// Limit is a token bucket for the whole cluster.
type Limit struct {
	Rate  float64 `json:"rate"` // per second
	Burst float64 `json:"burst"`
}

func (l Limit) String() string { return fmt.Sprintf("%g/s burst %g", l.Rate, l.Burst) }

// Limits beside the one that is measured are so high that they never refuse.
var (
	openIP     = Limit{1e6, 1e6} // all requests come from one address
	openGlobal = Limit{1e5, 2e5}
	openThird  = Limit{1e5, 2e5}
)

// settings are what a cluster is started with.
type settings struct {
	bin, dir string
	size     int   // nodes
	limit    Limit // of each provider
	global   bool  // it is the limit of all requests instead
	static   bool  // no controller: each node has its part of the limit for ever
	extra    string

	text string // the whole configuration; "" = made of the fields above
}

const (
	adminToken = "accuracy-admin-token"
	natsSecret = "accuracy-nats-secret" //nolint:gosec // of the test cluster alone
)

// providers are used in turn: while one limit is measured, the others fill up.
var providers = [...]fakeprovider.Provider{fakeprovider.Zerion, fakeprovider.CoinGecko, fakeprovider.Alchemy}

// cluster is a controller, its nodes and the fake providers. The providers run
// here, so that what arrived can be read directly.
type cluster struct {
	settings
	provider *fakeprovider.Server
	servers  *rig.Cluster
	control  *rig.Server // nil with static
	runs     int
}

func startCluster(ctx context.Context, s settings) (*cluster, error) {
	c := &cluster{settings: s, provider: fakeprovider.New(fakeprovider.Options{})}
	dir, err := os.MkdirTemp(s.dir, "cluster-")
	if err != nil {
		return nil, err
	}
	c.dir = dir
	if err := c.start(ctx); err != nil {
		c.stop()
		if errors.Is(err, os.ErrNotExist) {
			err = fmt.Errorf("%w; run make build first", err)
		}
		return nil, err
	}
	return c, nil
}

func (c *cluster) start(ctx context.Context) (err error) {
	if err := c.provider.Start("127.0.0.1:0"); err != nil {
		return err
	}
	controllers := 1
	if c.static {
		controllers = 0
	}
	c.servers, err = rig.New(rig.Options{
		Dir: c.dir, Bin: c.bin, Seed: []byte(cmp.Or(c.text, c.document())), SeedNodes: true, Token: adminToken, Secret: natsSecret,
		ControllerEnv: os.Environ(), NodeEnv: slices.Concat(os.Environ(), rig.DemoKeys()),
		NodeFlags: []string{"--drain-delay", "200ms", "--debug-admitted-at"},
	}, controllers, c.size)
	if err != nil {
		return err
	}
	if err := c.servers.Start(); err != nil || c.static {
		return err
	}
	c.control = c.servers.Controllers[0]
	return c.servers.AwaitNodes(ctx, c.size)
}

// document is the configuration: one limit that is measured, all others open.
func (c *cluster) document() string {
	limit, global, third := c.limit, openGlobal, c.limit
	if c.global {
		global, third = c.limit, openThird
	}
	if c.static {
		n := float64(c.size)
		third = Limit{limit.Rate / n, max(1, limit.Burst/n)}
	}
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("rate_limit:")
	line("  global: %s", global.yaml())
	line("  per_ip: %s", openIP.yaml())
	line("  per_provider:")
	for _, p := range providers {
		line("    %s: %s", p, strings.TrimSuffix(third.yaml(), "}")+c.extra+"}")
	}
	line("circuit_breaker: {failure_threshold: 1000000}")
	line("providers:")
	auth := [...]string{
		"{type: basic, username_env: ZERION_API_KEY}",
		"{type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}",
		`{type: path, template: "/v2/{key}", value_env: ALCHEMY_API_KEY}`,
	}
	for i, p := range providers {
		line("  %s: {prefix: /%[1]s/, upstream: \"http://%[2]s/%[1]s\", cache_mode: off, retry: {times: 2, delay: 10ms}, auth: %[3]s}",
			p, c.provider.Addr(), auth[i])
	}
	return b.String()
}

// yaml writes the numbers out: 1e+06 is no burst.
func (l Limit) yaml() string {
	number := func(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }
	return "{rate: " + number(l.Rate) + ", burst: " + number(float64(int64(l.Burst))) + "}"
}

// node is node i, which must be there.
func (c *cluster) node(i int) *rig.Server { return c.servers.Nodes[i] }

// settle waits until nobody holds more than its part of a full bucket.
func (c *cluster) settle(ctx context.Context) { pause(ctx, 700*time.Millisecond) }

// change sets a provider's limit and returns when every node runs it.
func (c *cluster) change(ctx context.Context, p fakeprovider.Provider, l Limit) error {
	var answer struct{ Nodes, Applied int }
	err := c.call(ctx, "PUT", "/api/v1/limits/per_provider/"+p.String()+"?wait=5s", l, &answer)
	if err == nil && answer.Applied < answer.Nodes {
		return fmt.Errorf("only %d of %d nodes have the new limit", answer.Applied, answer.Nodes)
	}
	return err
}

// call asks the controller.
func (c *cluster) call(ctx context.Context, method, path string, body, into any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.control.Addr+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+adminToken)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, path, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

// usage is what the controller has done and used since it was started.
type usage struct {
	at       time.Time
	messages float64 // reports and answers
	cpu      float64 // seconds
	of       *rig.Process
}

// usage reads the controller's metrics; zero if there is none to be asked.
func (c *cluster) usage(ctx context.Context) (u usage) {
	if c.control == nil {
		return u
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "GET", "http://"+c.control.Addr+"/metrics", nil)
	if err != nil {
		return u
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return u
	}
	defer func() { _ = resp.Body.Close() }()
	u.at, u.of = time.Now(), c.control.Process
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		x, _ := strconv.ParseFloat(value, 64)
		switch name {
		case "api_proxy_control_reports_total", "api_proxy_control_answers_total":
			u.messages += x
		case "process_cpu_seconds_total":
			u.cpu = x
		}
	}
	return u
}

// since is messages per second and cores used since before; zero if the
// controller was started anew between the two.
func (u usage) since(before usage) (messages, cores float64) {
	seconds := u.at.Sub(before.at).Seconds()
	if before.at.IsZero() || u.at.IsZero() || u.of != before.of || seconds <= 0 {
		return 0, 0
	}
	return (u.messages - before.messages) / seconds, (u.cpu - before.cpu) / seconds
}

// stop ends everything that was started.
func (c *cluster) stop() {
	if c.servers != nil {
		c.servers.Close()
	}
	http.DefaultClient.CloseIdleConnections()
	c.provider.Close()
	_ = os.RemoveAll(c.dir)
}

// pause waits for d or for the end of ctx.
func pause(ctx context.Context, d time.Duration) { rig.Sleep(ctx, d) }
