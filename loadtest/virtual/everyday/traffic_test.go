package everyday

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/seeded"
)

type phase string

const (
	quiet  phase = "night"
	busy   phase = "morning"
	paused phase = "pause" // The judge compares totals.
)

// stream is one kind of request.
type stream struct {
	provider    string
	quiet, busy float64 // requests a second
	// gap is the least time between two requests, and daily the most in a day. They keep the stream
	// within half of the plan even if nothing is cached.
	gap   time.Duration
	daily int
	// together is how many requests a client sends at once; 0 is one.
	together int
	// cached is true if the cache serves nearly all requests, so that they use no quota.
	cached  bool
	request func(d seeded.Dice) (path, body string)
}

type client struct {
	*http.Client
	number  int
	address string // A balancer forwards it.
	turn    int
	node    *pod
}

// paidStreams are steady requests to each provider, and jobs that send many at once.
func (r *run) paidStreams() []stream {
	zerion := stream{provider: "zerion", quiet: 1.0 / 120, busy: 1.0 / 2, gap: time.Second, daily: 1000, request: wallet}
	coinGecko := stream{provider: "coingecko", quiet: 1.0 / 120, busy: 1.0 / 4, gap: 2 * time.Second, daily: 1000, request: price}
	alchemy := stream{provider: "alchemy", quiet: 1.0 / 30, busy: 2, gap: 200 * time.Millisecond, daily: 20000, request: balance}
	job := func(s stream, together int) stream {
		s.quiet, s.busy, s.gap, s.together = 1.0/600, 1.0/70, time.Minute, together
		return s
	}
	if r.plans == nil {
		return []stream{zerion, coinGecko, alchemy, job(zerion, 30), job(alchemy, 30)}
	}
	if slices.Contains(r.plans, "zerion-demo") {
		zerion.busy, zerion.gap, zerion.daily = 1.0/5, 3*time.Second, 150
	}
	return []stream{zerion, coinGecko, alchemy, job(coinGecko, 15), job(alchemy, 30)}
}

// subjects is how many wallets and coins there are. It bounds the caches.
const subjects = 200

func wallet(d seeded.Dice) (path, body string) {
	return fmt.Sprintf("/v1/wallets/0x%040x/portfolio", d.IntN(subjects)), ""
}

func price(d seeded.Dice) (path, body string) {
	return fmt.Sprintf("/api/v3/simple/price?ids=coin-%d&vs_currencies=eur", d.IntN(subjects)), ""
}

func balance(d seeded.Dice) (path, body string) {
	return "", fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"eth_getBalance","params":["0x%040x","latest"]}`, d.IntN(subjects))
}

// popular is served from the cache, so it counts only for global and per_ip.
func (r *run) popular() stream {
	return stream{provider: "coingecko", quiet: r.quiet, busy: r.busy, cached: true, request: func(seeded.Dice) (string, string) {
		return "/api/v3/simple/price?ids=bitcoin&vs_currencies=usd", ""
	}}
}

func (r *run) startTraffic() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	var clients []*client
	for i := range r.clients {
		host := e2e.NewHost(r.t, fmt.Sprint("client-", i))
		transport := &http.Transport{DialContext: host.DialContext, MaxIdleConnsPerHost: 100, IdleConnTimeout: 30 * time.Second}
		r.t.Cleanup(transport.CloseIdleConnections)
		c := &client{Client: &http.Client{Transport: transport}, number: i}
		if r.kind == compose {
			c.address = fmt.Sprint("203.0.113.", i+1)
		}
		clients = append(clients, c)
		all.Go(func() { r.flow(ctx, &all, r.popular(), seeded.NewDice(r.seed, 10+i), c) })
	}
	for i, s := range r.paidStreams() {
		all.Go(func() { r.flow(ctx, &all, s, seeded.NewDice(r.seed, 20+i), clients...) })
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// flow draws arrivals at the busy rate, and drops as many as the phase demands.
func (r *run) flow(ctx context.Context, all *sync.WaitGroup, s stream, d seeded.Dice, clients ...*client) {
	if r.silent {
		s.quiet = 0
	}
	top := max(s.busy, s.quiet)
	mean := float64(time.Second)/top - float64(s.gap)
	day, today := 0, 0
	for ctx.Err() == nil {
		time.Sleep(s.gap + time.Duration(d.ExpFloat64()*mean)) // virtual
		if now := time.Now().UTC().YearDay(); now != day {
			day, today = now, 0
		}
		r.mu.Lock()
		rate := map[phase]float64{quiet: s.quiet, busy: s.busy}[r.phase]
		r.mu.Unlock()
		if d.Float64()*top >= rate || (s.daily > 0 && today >= s.daily) {
			continue
		}
		c := seeded.Pick(d, clients...)
		for range max(s.together, 1) {
			today++
			path, body := s.request(d)
			all.Go(func() { r.send(c, s, path, body) })
		}
	}
}

func (r *run) enter(p phase) {
	r.Note("%s", p)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase = p
}

// route returns no node while apiproxy run restarts.
func (r *run) route(c *client, provider string) (p *pod, token string, nodes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.inService) == 0 {
		return nil, "", 0
	}
	r.sent[provider]++
	if !r.sticky || !slices.Contains(r.inService, c.node) {
		c.turn++
		c.node = r.inService[(c.number+c.turn)%len(r.inService)]
	}
	if r.kind == kubernetes {
		token = appToken
	}
	if c.number == 0 && r.token != "" {
		token = r.token
	}
	return c.node, token, len(r.inService)
}

func (r *run) send(c *client, s stream, path, body string) {
	p, token, nodes := r.route(c, s.provider)
	if p == nil {
		return
	}
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequest(method, p.url+"/"+s.provider+path, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	for name, value := range map[string]string{"Content-Type": "application/json", "X-Forwarded-For": c.address, "X-Proxy-Token": token} {
		if value != "" {
			req.Header.Set(name, value)
		}
	}
	x := exchange{provider: s.provider, node: fmt.Sprintf("%s of %d nodes", p.name, nodes), sent: time.Now()}
	x.cached = s.cached
	x.share = r.charge(p.name, s)
	if response, err := c.Do(req); err != nil {
		x.body = err.Error()
	} else {
		text, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		x.status, x.header, x.body = response.StatusCode, response.Header, string(text)
	}
	r.checkExchange(x)
}
