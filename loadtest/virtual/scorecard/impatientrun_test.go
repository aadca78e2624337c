//go:build scorecard

package scorecard

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/scripted"
	"apiproxy.internal/shared/host/hosttest"
)

const (
	// staleCopies is the number of reads that are cached, and expired, when the trouble begins.
	staleCopies = 75
	// heavyEvery says which reads go to the heavy route: a portfolio, or a wide eth_getLogs.
	heavyEvery = 5

	crowdPerSecond, zerionPerSecond = 5, 3
	crowdLatency                    = 400 * ms
)

const impatientAccounts = `, order: [default], accounts: {default: {keys: [{value_env: ALCHEMY_API_KEY}]},
      spare: {plan: alchemy-payg, upstream: %q, keys: [{value_env: ALCHEMY_API_KEY}]}}`

// impatientRun is the upstreams and the callers of one cell, with or without the proxy.
type impatientRun struct {
	impatientCell
	prefix string // of its columns
	start  time.Time
	first  *e2e.Server
	client *e2e.Client
	urls   []string
	links  []*hosttest.Link // to the first upstream

	mu       sync.Mutex
	figures  figures
	attempts map[int]int // by read
	admitted []time.Time
}

func playImpatience(t *testing.T, cells []impatientCell) table {
	start := time.Now().Add(15 * time.Second)
	if cells[0].backup == "stale" {
		start = start.Add(staleCopies * time.Second)
	}
	config := outageConfig
	var runs []*impatientRun
	for i, c := range cells {
		for _, prefix := range []string{"", "direct_"} {
			r := &impatientRun{impatientCell: c, prefix: prefix, figures: figures{}, attempts: map[int]int{}, client: e2e.NewClient(t)}
			r.start = start.Add(time.Duration(checksum(prefix+c.name)) % e2e.LinkDelay)
			r.first = e2e.NewServer(t, impatientUpstream{r, true})
			r.urls = []string{r.first.URL}
			if c.trouble == noHandshake {
				r.urls = []string{listenWithoutHandshake(t)}
			}
			runs = append(runs, r)
		}
		config += fmt.Sprintf("  p%d: {%s}\n", i, runs[2*i].settings(t))
	}
	var nodes *e2e.Cluster
	if cells[0].nodes > 1 {
		nodes = e2e.Start(t, cells[0].nodes, config, e2e.Controlled)
	} else {
		nodes = e2e.Start(t, 1, config)
	}
	for i := range cells {
		proxied, direct := runs[2*i], runs[2*i+1]
		proxied.urls = nodes.URLs(fmt.Sprint("/p", i))
		for n := range proxied.nodes {
			proxied.links = append(proxied.links, nodes.NodeHost(n).Link(proxied.first.Host))
		}
		direct.links = append(direct.links, direct.client.Host.Link(direct.first.Host))
	}
	e2e.Together(len(runs), func(i int) { runs[i].play() })
	time.Sleep(time.Minute) // virtual; attempts may outlast their callers
	measured := table{}
	for i, c := range cells {
		measured[c.name] = figures{}
		for _, r := range runs[2*i : 2*i+2] {
			r.mu.Lock()
			maps.Copy(measured[c.name], r.figures)
			r.mu.Unlock()
		}
	}
	return measured
}

func listenWithoutHandshake(t *testing.T) (url string) {
	host := e2e.NewHost(t, "mute")
	listener, err := host.Listen(t.Context(), net.ListenConfig{}, ":443")
	rig.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			context.AfterFunc(t.Context(), func() { c.Close() })
		}
	}()
	return fmt.Sprintf("https://%s:443", host.IP())
}

func (r *impatientRun) settings(t *testing.T) string {
	preset := map[string]string{"alchemy": "alchemy-free", "zerion": "zerion-developer"}[r.api]
	text := fmt.Sprintf("preset: %s, upstream: %q", preset, r.urls[0])
	if r.backup == "spare" {
		text += fmt.Sprintf(impatientAccounts, e2e.NewServer(t, impatientUpstream{r, false}).URL)
	}
	return text
}

func (r *impatientRun) add(column string, n float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.figures[r.prefix+column] += n
}

func (r *impatientRun) play() {
	var callers sync.WaitGroup
	at := func(offset time.Duration, step func()) {
		callers.Go(func() {
			time.Sleep(time.Until(r.start.Add(offset))) // virtual
			step()
		})
	}
	warmUp := 3
	if r.backup == "stale" {
		warmUp = staleCopies
	}
	for n := -warmUp * r.nodes; n < 0; n++ { // Each node gets each copy.
		read := staleCopies*1000 + (n-r.nodes+1)/r.nodes
		at(time.Duration(n)*time.Second/time.Duration(r.nodes), func() { r.send(read, -n, time.Minute) })
	}
	for _, link := range r.links {
		if r.trouble == blackHole {
			at(0, func() { link.DelayConnect(troubleLasts) })
			at(troubleLasts, func() { link.DelayConnect(0) })
		}
	}
	gap, lasts := time.Second, readsLast
	if r.trouble == crowd {
		gap, lasts = time.Second/crowdPerSecond, time.Minute
	}
	for n := range int(lasts / gap) {
		at(nth(n, gap+ms), func() { r.call(n) })
	}
	callers.Wait()
}

func (r *impatientRun) call(n int) {
	began, served := time.Now(), false
	for try := 0; try <= r.caller.retries && !served; try++ {
		if try > 0 {
			time.Sleep(75 * ms << try) // virtual
		}
		served = r.send(n, n+try, r.caller.timeout)
	}
	r.add("reads", 1)
	r.add("waited", time.Since(began).Seconds())
	if !served {
		r.add("lost", 1)
	}
}

func (r *impatientRun) send(read, turn int, timeout time.Duration) (served bool) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	method, path, body := r.describe(read)
	request, _ := http.NewRequestWithContext(ctx, method, r.urls[turn%len(r.urls)]+path, strings.NewReader(body))
	request.Header.Set(numberField, strconv.Itoa(read))
	began := time.Now()
	response, err := r.client.Transport.RoundTrip(request)
	var text []byte
	if err == nil {
		defer response.Body.Close()
		text, err = io.ReadAll(response.Body)
	}
	if *trace && r.prefix == "" {
		fmt.Printf("%s at %v: read %d after %v: %v %.150q\n", r.name, began.Sub(r.start).Round(ms), read, time.Since(began).Round(ms), err, text)
	}
	served = err == nil && strings.Contains(string(text), `"result":`)
	if served && response.Header.Get("X-Degraded") == "cache" {
		r.add("stale", 1)
	}
	return served
}

func (r *impatientRun) describe(read int) (method, path, body string) {
	isHeavy := read%heavyEvery == 0
	if r.backup == "stale" {
		read %= staleCopies
	}
	switch {
	case r.api == "zerion" && isHeavy:
		return "GET", fmt.Sprintf("/v1/wallets/0x%040x/portfolio", read), ""
	case r.api == "zerion":
		return "GET", fmt.Sprintf("/v1/wallets/0x%040x/transactions/", read), ""
	case isHeavy:
		filter := fmt.Sprintf(`{"address":"0x%040x","fromBlock":"%#x","toBlock":"%#x"}`, read, firstBlock-20000, firstBlock-10000)
		return "POST", "", rpcRequest(1, "eth_getLogs", filter)
	}
	return "POST", "", rpcRequest(1, "eth_getBalance", balance(read))
}

type impatientUpstream struct {
	*impatientRun
	isFirst bool
}

func (u impatientUpstream) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	body, isHeavy := `{"result":1}`, strings.HasSuffix(q.URL.Path, "portfolio")
	isRead := u.api == "zerion"
	if u.api == "alchemy" {
		ethereum := chain{genesis: u.start.Add(-time.Minute), blockTime: ethereumBlockTime}
		body = scripted.Read(w, q).Respond(0, func(c evm.Call) scripted.Outcome {
			isHeavy = c.Method == "eth_getLogs"
			isRead = isHeavy || c.Method == "eth_getBalance"
			if isHeavy {
				return scripted.Result("[]")
			}
			return scripted.Result(ethereum.result(c))
		}).Body
	}
	w.Header().Set("Content-Type", "application/json")
	now := time.Since(u.start)
	read, _ := strconv.Atoi(q.Header.Get(numberField))
	if u.trouble == crowd && !u.admit() {
		u.add("throttled", 1)
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	isRepeat := isRead && now >= 0 && u.count(read) > 1
	inTrouble := u.isFirst && now >= 0 && now < troubleLasts
	takes := latency
	switch {
	case u.trouble == crowd:
		takes = crowdLatency
	case u.trouble == slowRoute && isHeavy && now >= 0:
		takes = map[string]time.Duration{"zerion": 15 * time.Second, "alchemy": 20 * time.Second}[u.api]
	case !inTrouble:
	case u.trouble == overloaded && isRead && read%5 == 1:
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	case u.trouble == overloaded && isRead:
		takes = 8 * time.Second
	case u.trouble == stalledBody:
		io.WriteString(w, body[:5])
		w.(http.Flusher).Flush()
		takes = time.Hour
	case u.trouble == silence, u.trouble == blackHole, u.trouble == blip && now < 3*time.Second, u.trouble == silentRoute && isHeavy,
		u.trouble == lostRequests && read%10 == 1 && !isRepeat:
		takes = time.Hour
	}
	select {
	case <-time.After(takes):
		io.WriteString(w, body)
	case <-q.Context().Done():
	}
}

// count returns how often a read has been paid for.
func (r *impatientRun) count(read int) int {
	r.add("paid", 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attempts[read]++
	return r.attempts[read]
}

func (r *impatientRun) admit() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.admitted); n >= zerionPerSecond && time.Since(r.admitted[n-zerionPerSecond]) < 990*ms {
		return false
	}
	r.admitted = append(r.admitted, time.Now())
	return true
}
