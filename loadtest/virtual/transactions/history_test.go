package transactions

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
)

var (
	seeds  = seeded.Flags(14)
	strict = flag.Bool("strict", false, "TestHistories accepts no excuse")
	isFar  = flag.Bool("far", false, "TestHistories has a node that is slower than shared_cache_wait")
)

// Random clients read and pay, directly and through nodes. With -v, each run logs its counts.
// A seed fixes the scene but not the order of goroutines, so a failure may not repeat. After a change
// of the cache, run -run Histories/./nodes=1 -seeds 400.
func TestHistories(t *testing.T) {
	seeds.Run(t, func(t *testing.T, seed int) {
		for _, nodes := range []int{0, 1, 3} {
			e2e.RunVirtual(t, fmt.Sprint("nodes=", nodes), func(t *testing.T) { runHistories(t, seed, nodes) })
		}
	})
}

// drawScene leaves out half of the calls, because frequent reads of the head hide most anomalies.
func drawScene(seed int) scene {
	d := seeded.NewDice(seed, 0)
	s := scene{
		BlockTime:  seeded.Pick(d, 250*ms, 2*time.Second, 2*time.Second, 3*time.Second, 12*time.Second),
		ReorgEvery: seeded.Pick[int64](d, 0, 0, 5),
		Latency:    seeded.Pick(d, 5*ms, 15*ms, 50*ms),
		Slowest:    seeded.Pick(d, 20*ms, 200*ms, 600*ms),
		LinkDelay:  seeded.Pick(d, e2e.LinkDelay, 3*ms),
		Pause:      seeded.Pick(d, 400*ms, time.Second, 2*time.Second),
		Trouble:    seeded.Pick(d, "", "", "", "503", "throttles"),
		Preset:     seeded.Pick(d, "alchemy-payg", "alchemy-payg", "alchemy-payg", withoutChain),
		BatchOneIn: seeded.Pick(d, 1, 2, 5),
		Calls:      []string{"balance", "nonce", "receipt"},
	}
	if *isFar {
		s.LinkDelay = 150 * ms
	}
	s.Length = min(5*time.Second+10*s.BlockTime, 50*time.Second)
	oneIn := seeded.Pick(d, 2, 4)
	for _, name := range slices.Sorted(maps.Keys(questions(0, timeline.Transaction{}, 0))) {
		if d.OneIn(oneIn) && !slices.Contains(s.Calls, name) {
			s.Calls = append(s.Calls, name)
		}
	}
	s.Splits, s.HasSpare = d.OneIn(4), d.OneIn(4)
	if s.HasSpare {
		s.Trouble = seeded.Pick(d, "503", "throttles", "failed calls")
		s.SpareLag = seeded.Pick(d, 0, 0, s.BlockTime/4, 2*s.BlockTime)
	}
	return s
}

// newCode and oldReceipts are uncached calls that cost more than half of the small plan's window. The
// first is sent with the state, and the second with the receipts.
func newCode(d seeded.Dice) question {
	return question{body: rpc("eth_getCode", `%q,"latest"`, address(d.IntN(1<<30))), topic: aBallast}
}

func oldReceipts(d seeded.Dice) question {
	return question{body: rpc("eth_getBlockReceipts", `"%#x"`, 1+d.Int64N(evm.FirstHead-100)), topic: aBallast}
}

const plans = `plans:
  small:
    windows: {rate: {limit: 1000, per: 1s, shape: bucket}}
    costs: [{rpc: eth_getBlockReceipts, cost: 510}, {rpc: eth_getCode, cost: 510}]
`

// questions are the calls of a wallet that awaits tx. number is near the head.
func questions(wallet int, tx timeline.Transaction, number int64) map[string]question {
	hash := evm.TransactionHash(tx.Block, wallet)
	return map[string]question{
		"send":        {send(tx), aRefusal, tx.Sender, 0},
		"nonce":       {nonce(tx.Sender), aNonce, tx.Sender, 0},
		"receipt":     {rpc("eth_getTransactionReceipt", "%q", hash), aReceipt, tx.Sender, tx.Block},
		"transaction": {rpc("eth_getTransactionByHash", "%q", hash), aReceipt, tx.Sender, tx.Block},
		"balance":     {body: balance(tx), topic: aState},
		"tokens":      {body: rpc("alchemy_getTokenBalances", "%q", tx.Sender), topic: aState},
		"price":       {body: rpc("eth_call", `{"to":%q},"latest"`, address(1000)), topic: aState},
		"revert":      {body: rpc("eth_call", `{"to":%q},"latest"`, evm.FailingContract(0)), topic: aState},
		"number":      {body: rpc("eth_blockNumber", ""), topic: aBlock},
		"head":        {body: rpc("eth_getBlockByNumber", `"latest",false`), topic: aBlock},
		"block":       {body: rpc("eth_getBlockByNumber", `"%#x",false`, number), topic: aBlock, block: number},
		"logs":        {body: rpc("eth_getLogs", `{"fromBlock":"%#x","toBlock":"%#x"}`, number-1, number), topic: aBlock, block: number},
		"new logs":    {body: rpc("eth_getLogs", `{"fromBlock":"latest"}`), topic: aBlock},
	}
}

func runHistories(t *testing.T, seed, nodes int) {
	w := newWorld(drawScene(seed), seed)
	b := w.connect(t, nodes)
	histories, failures := make([][]*observation, 2*wallets), make([]int, 2*wallets) // Each wallet has two workers.
	e2e.Together(len(histories), func(i int) { histories[i], failures[i] = w.play(b, i%wallets, seeded.NewDice(seed, 2+i)) })

	w.mu.Lock()
	defer w.mu.Unlock()
	counts := map[string]int{"units": int(w.units)}
	for i := range histories {
		counts["results"] += len(histories[i])
		counts["failures"] += failures[i]
	}
	if counts["failures"]*4 >= counts["results"] || (w.Trouble == "" && !w.Splits && counts["failures"] > 0) {
		t.Errorf("%d calls failed", counts["failures"])
	}
	for _, a := range w.check(histories) {
		if a.excuse != "" && nodes > 0 && !*strict {
			counts["excused, "+a.excuse+"; "+a.kind]++
			continue
		}
		counts[a.kind]++
		if counts[a.kind] == 1 {
			t.Errorf("%s\n%s", a.kind, a.example)
		}
	}
	summary, _ := json.Marshal(map[string]any{"seed": seed, "nodes": nodes, "scene": w.scene, "counts": counts})
	t.Logf("%s", summary)
}

// connect starts the nodes. Without any, the clients call the upstream directly.
func (w *world) connect(t *testing.T, nodes int) *bench {
	url := e2e.NewServer(t, scripted.Upstream(t, w.serveFirst)).URL
	if nodes == 0 {
		return &bench{client: e2e.NewClient(t), urls: []string{url}}
	}
	provider := fmt.Sprintf("preset: %s, upstream: %q", w.Preset, url)
	if w.Splits {
		provider += ", plan: small, max_wait: 5s"
	} else if w.HasSpare {
		provider += ", plan: alchemy-payg"
	}
	if w.HasSpare {
		const keys = "keys: [{value_env: ALCHEMY_API_KEY}]"
		spare := e2e.NewServer(t, scripted.Upstream(t, w.serveSpare)).URL
		provider += fmt.Sprintf(", order: [default], accounts: {default: {%s}, spare: {%s, upstream: %q}}", keys, keys, spare)
	}
	yaml := fmt.Sprintf("%sproxy: {cache_size: 4MiB}\nproviders: {api: {%s}}", plans, provider)
	var c *e2e.Cluster
	if nodes == 1 {
		c = e2e.Start(t, 1, yaml)
	} else {
		c = e2e.Start(t, nodes, yaml, e2e.Controlled)
		c.Link(nodes - 1).Delay(w.LinkDelay)
	}
	return &bench{client: c.Client, urls: c.URLs("/api")}
}

// play is one client, whose requests follow each other.
func (w *world) play(b *bench, wallet int, d seeded.Dice) (history []*observation, failures int) {
	for request := 0; w.line.Now() < w.Length; request++ {
		awaited := w.line.Head(w.line.Now() - time.Second) // A wallet still asks for a second after its block.
		next := slices.IndexFunc(w.byWallet[wallet], func(tx timeline.Transaction) bool { return tx.Block > awaited })
		choices := questions(wallet, w.byWallet[wallet][next], w.line.Head(w.line.Now())+1-d.Int64N(3))
		asked := make([]question, 1)
		if d.OneIn(w.BatchOneIn) {
			asked = make([]question, 2+d.IntN(2))
		}
		for i, place := range d.Perm(len(w.Calls))[:len(asked)] {
			asked[i] = choices[w.Calls[place]]
		}
		wanted := len(asked)
		if w.Splits && wanted > 1 && d.OneIn(6) {
			asked = append(asked, seeded.Pick(d, oldReceipts(d), newCode(d)), seeded.Pick(d, oldReceipts(d), newCode(d)))
			d.Shuffle(len(asked), func(i, j int) { asked[i], asked[j] = asked[j], asked[i] })
		}
		got := w.ask(b, observation{request: request, node: d.IntN(len(b.urls))}, asked)
		history, failures = append(history, got...), failures+wanted-len(got)
		time.Sleep(w.pause(d)) // virtual
	}
	return history, failures
}

// pause spends most requests around the arrival of a block. There, half of them follow at once.
func (w *world) pause(d seeded.Dice) time.Duration {
	age := w.line.Now() % w.BlockTime
	if left := w.BlockTime - age; age > 600*ms && left > 400*ms {
		return min(left-400*ms, 2*time.Second) + d.UpTo(500*ms)
	}
	return seeded.Pick(d, 0, d.UpTo(w.Pause))
}

// ask sends one request, and completes o for each response that says something about the chain.
func (w *world) ask(b *bench, o observation, asked []question) (got []*observation) {
	var bodies []string
	for _, q := range asked {
		bodies = append(bodies, q.body)
	}
	body := bodies[0]
	if len(bodies) > 1 {
		body = batch(bodies...)
	}
	o.sent = w.line.Now()
	r := b.postAt(o.node, body)
	o.received, o.source, o.isDegraded = w.line.Now(), r.Header.Get("Cache-Status"), r.Header.Get("X-Degraded") != ""
	var responses []struct {
		ID     int
		Result json.RawMessage
		Error  evm.Error
	}
	if r.Status != http.StatusOK || json.Unmarshal(asArray(r.Body), &responses) != nil {
		return nil
	}
	for _, response := range responses {
		failure := response.Error
		o.question, o.value, o.isError = asked[response.ID-1], scripted.Result(string(response.Result)), failure.Code != 0
		if o.isError {
			o.value = scripted.Error(http.StatusOK, failure.Code, failure.Message)
		}
		w.addCauses(&o, asked)
		if o.topic != aBallast && failure.Code != 429 && failure.Code != -32603 {
			got = append(got, new(o))
		}
	}
	return got
}
