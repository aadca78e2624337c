package transactions

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"github.com/gorilla/websocket"
	"golang.org/x/crypto/sha3"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/scripted"
	"apiproxy.internal/loadtest/internal/timeline"
)

// A signer is a wallet's private key.
type signer byte

const ann, bob signer = 1, 2

func (s signer) key() *secp256k1.PrivateKey { return secp256k1.PrivKeyFromBytes([]byte{byte(s)}) }

func (s signer) address() string {
	return fmt.Sprintf("0x%X", keccak(s.key().PubKey().SerializeUncompressed()[1:])[12:])
}

func keccak(data []byte) []byte {
	h := sha3.NewLegacyKeccak256()
	_, _ = h.Write(data)
	return h.Sum(nil)
}

func rlp(base byte, parts ...[]byte) []byte {
	content := slices.Concat(parts...)
	size := big.NewInt(int64(len(content))).Bytes()
	switch {
	case base == 0x80 && len(content) == 1 && content[0] < 0x80:
		return content
	case len(content) < 56:
		return slices.Concat([]byte{base + byte(len(content))}, content)
	}
	return slices.Concat([]byte{base + 55 + byte(len(size))}, size, content)
}

// sign returns a transaction of type 2 with so many bytes of data, or of type 3 if it has a blob.
func (s signer) sign(nonce int64, data, blob int) string {
	number := func(b ...byte) []byte { return rlp(0x80, bytes.TrimLeft(b, "\x00")) }
	kind := []byte{2}
	fields := slices.Concat(number(1), number(byte(nonce)), number(1), number(2), number(82, 8), rlp(0x80, make([]byte, 20)), number(), rlp(0x80, make([]byte, data)), rlp(0xc0))
	if blob > 0 {
		kind, fields = []byte{3}, slices.Concat(fields, number(1), rlp(0xc0, rlp(0x80, make([]byte, 32))))
	}
	signature := ecdsa.SignCompact(s.key(), keccak(slices.Concat(kind, rlp(0xc0, fields))), false)
	signed := rlp(0xc0, fields, number(signature[0]-27), number(signature[1:33]...), number(signature[33:]...))
	if blob > 0 {
		signed = rlp(0xc0, signed, rlp(0xc0, rlp(0x80, make([]byte, blob))), rlp(0xc0), rlp(0xc0))
	}
	return fmt.Sprintf("0x%x%x", kind, signed)
}

// A pool is an upstream that never hears of the other's transactions, and mines none. Its responses are chunked.
type pool struct {
	*upstream
	signed  *sync.Map // has the timeline.Transaction of each raw one
	pending map[timeline.Transaction]bool
}

func (p *pool) execute(c evm.Call) scripted.Outcome {
	var first string
	if len(c.Params) > 0 {
		_ = json.Unmarshal(c.Params[0], &first)
	}
	switch c.Method {
	case "eth_sendRawTransaction":
		value, _ := p.signed.Load(first)
		tx := value.(timeline.Transaction)
		if p.pending[tx] {
			return scripted.Error(http.StatusOK, -32000, "already known")
		}
		p.pending[tx] = true
		return scripted.Result(fmt.Sprintf(`"0x%x"`, keccak([]byte(first))))
	case "eth_getTransactionCount":
		next := timeline.Transaction{Sender: first, Nonce: firstPending}
		for p.pending[next] {
			next.Nonce++
		}
		return scripted.Result(fmt.Sprintf(`"%#x"`, next.Nonce))
	}
	value, failure := p.line.Result(c, p.line.Now())
	if failure != nil {
		return scripted.Error(http.StatusOK, failure.Code, failure.Message)
	}
	return scripted.Result(string(value))
}

func (p *pool) respondTo(body io.Reader) (response scripted.Response) {
	q := scripted.Read(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", body))
	time.Sleep(latency) // virtual
	p.with(func() {
		response = scripted.Response{Status: http.StatusServiceUnavailable, Body: `{"message":"unavailable"}`}
		if !slices.ContainsFunc(q.Calls, func(c evm.Call) bool { return p.failing == "*" || p.failing == c.Method }) {
			response = q.Respond(0, p.execute)
		}
	})
	return response
}

func (p *pool) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !websocket.IsWebSocketUpgrade(r) {
		response := p.respondTo(r.Body)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(response.Status)
		_ = http.NewResponseController(w).Flush()
		_, _ = io.WriteString(w, response.Body)
		return
	}
	conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return
	}
	defer conn.Close()
	for {
		_, call, err := conn.NextReader()
		if err != nil || conn.WriteMessage(websocket.TextMessage, []byte(p.respondTo(call).Body)) != nil {
			return
		}
	}
}

func (p *pool) fail(method string) { p.with(func() { p.failing = method }) }

// firstPending is the nonce of a wallet without pending transactions.
const firstPending = 7

const nonceMethod = "eth_getTransactionCount"

// pools is a bench whose two upstreams are pools.
type pools struct {
	*bench
	first, spare *pool
}

func startPools(t *testing.T, nodes int, settings string) pools {
	signed := new(sync.Map)
	newPool := func() *pool {
		p := &pool{&upstream{line: &timeline.Timeline{Start: time.Now(), BlockTime: 2 * time.Second}}, signed, map[timeline.Transaction]bool{}}
		p.url = e2e.NewServer(t, p).URL
		return p
	}
	b := pools{&bench{t: t}, newPool(), newPool()}
	b.launch(nodes, fmt.Sprintf(`proxy: {cache_size: 1MiB}
plans: {daily: {windows: {day: {limit: 100k, per: day}}}}
providers: {api: {%[4]s, upstream: %[1]q, order: [default], accounts: {default: {%s}, spare: {plan: daily, upstream: %q, %[2]s}}}}`,
		b.first.url, "keys: [{value_env: ALCHEMY_API_KEY}]", b.spare.url, settings))
	b.postAtAll(rpc("eth_blockNumber", ""))
	return b
}

// payment has its id last, as that of ethers.
func (b pools) payment(s signer, nonce int64, data, blob int) string {
	raw := s.sign(nonce, data, blob)
	b.first.signed.Store(raw, timeline.Transaction{Sender: s.address(), Nonce: nonce})
	return fmt.Sprintf(`{"method":"eth_sendRawTransaction","params":[%q],"id":1,"jsonrpc":"2.0"}`, raw)
}

func (b pools) pay(s signer, nonce int64) {
	b.t.Helper()
	r := b.postAt(0, b.payment(s, nonce, 0, 0))
	if r.result() == "" {
		b.t.Fatalf("sending: got %v", r)
	}
}

// payAtSpare leaves a transaction at the spare, and waits until the first upstream serves again.
func (b pools) payAtSpare() {
	b.t.Helper()
	b.first.fail("*")
	for range 100 {
		if b.post(b.payment(ann, firstPending, 0, 0)).result() != "" {
			b.first.fail("")
			for range 60 {
				b.postAtAll(pendingNonce(bob.address()))
				time.Sleep(time.Second) // virtual
			}
			return
		}
		b.post(pendingNonce(bob.address()))
		time.Sleep(200 * ms) // virtual
	}
	b.t.Fatal("the spare got no transaction")
}

// wantNonce lets each node be asked until it has a result, for up to 20 s.
func (b pools) wantNonce(s signer, want int64) {
	b.t.Helper()
	for node := range b.urls {
		r := b.postAt(node, pendingNonce(s.address()))
		for end := time.Now().Add(20 * time.Second); r.result() == "" && time.Now().Before(end); r = b.postAt(node, pendingNonce(s.address())) {
			time.Sleep(time.Second) // virtual
		}
		if r.result() != fmt.Sprintf(`"%#x"`, want) {
			b.t.Errorf("node %d: got %v, want nonce %d", node, r, want)
		}
	}
}

// wantRefusals sends equal requests together, so that they could be merged.
func (b pools) wantRefusals(request string) {
	b.t.Helper()
	e2e.Together(2*len(b.urls), func(i int) { b.wantRefusal(b.postAt(i, request)) })
}

func (b pools) wantRefusal(r response) {
	b.t.Helper()
	if r.Status != http.StatusServiceUnavailable && r.Status != http.StatusTooManyRequests {
		b.t.Errorf("got %v, want an error that callers retry", r)
	}
}

// dial returns a function that makes a call on a socket.
func (b pools) dial() func(call string) string {
	dialer := websocket.Dialer{NetDialContext: b.Client.Transport.DialContext}
	conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(b.urls[0], "http"), nil)
	rig.Must(b.t, err)
	b.t.Cleanup(func() { _ = conn.Close() })
	return func(call string) string {
		rig.Must(b.t, conn.WriteMessage(websocket.TextMessage, []byte(call)))
		_, response, err := conn.ReadMessage()
		rig.Must(b.t, err)
		return string(response)
	}
}

const freePreset = "preset: alchemy-free"

// Case 2241.
func TestSpareOffersNoUsedNonce(t *testing.T) {
	for name, settings := range map[string]string{
		"a preset":  freePreset,
		"no cache":  freePreset + ", cache_mode: off",
		"no chain":  `protocol: jsonrpc, plan: daily, auth: {type: bearer}, cache_mode: off`,
		"may hedge": freePreset + ", hedge: {after: 1s}",
	} {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := startPools(t, nodes, settings)
			for nonce := int64(firstPending); nonce < firstPending+3; nonce++ {
				b.pay(ann, nonce)
				b.first.fail(nonceMethod)
				b.wantRefusal(b.post(pendingNonce(ann.address())))
				b.first.fail("")
				b.wantNonce(ann, nonce+1)
			}
		})
	}
}

func TestOutageRefusesOnlyTheSendersNonceForTwoMinutes(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b := startPools(t, nodes, freePreset)
		b.pay(ann, firstPending)
		end := time.Now().Add(2 * time.Minute)
		b.first.fail("*")
		for time.Until(end) > 25*time.Second {
			b.wantNonce(bob, firstPending)
			b.wantRefusals(pendingNonce(ann.address()))
			b.wantRefusals(batch(rpc("eth_chainId", ""), pendingNonce(ann.address())))
			time.Sleep(15 * time.Second) // virtual
		}
		time.Sleep(time.Until(end) + time.Second) // virtual
		b.wantNonce(ann, firstPending)
	})
}

func TestSpareServesTheNonceOfATransactionThatReachesIt(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b := startPools(t, nodes, freePreset)
		b.pay(ann, firstPending)
		b.first.fail("*")
		b.spare.with(func() { b.spare.pending[timeline.Transaction{Sender: ann.address(), Nonce: firstPending}] = true })
		b.wantNonce(ann, firstPending+1)
	})
}

func TestFirstUpstreamLacksTheSparesTransaction(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		b := startPools(t, nodes, freePreset)
		b.payAtSpare()
		const advice = "request the nonce again"
		if got := b.dial()(pendingNonce(ann.address())); !strings.Contains(got, advice) {
			t.Errorf("on a socket: got %s, want an error", got)
		}
		r := b.post(batch(pendingNonce(ann.address()), b.payment(bob, firstPending, 0, 0), pendingNonce(bob.address())))
		if strings.Count(r.Body, advice) != 1 || strings.Count(r.Body, `"result"`) != 2 || r.result() != `"0x8"` {
			t.Errorf("beside a transaction: got %d %s, want one error and two results", r.Status, r.Body)
		}
		b.wantNonce(ann, firstPending+1)
	})
}

func TestEveryWayToSendIsRemembered(t *testing.T) {
	const large = 128 << 10
	for name, c := range map[string]struct {
		data, blob                  int
		onSocket, inBatch, isResent bool
		hidesSender                 bool // The signature is beyond what the node holds.
	}{
		"already known":          {isResent: true},
		"in a batch":             {inBatch: true},
		"on a socket":            {onSocket: true},
		"a blob":                 {blob: large},
		"a blob in a batch":      {blob: large, inBatch: true},
		"a blob on a socket":     {blob: large, onSocket: true},
		"large data":             {data: large / 2, hidesSender: true},
		"large data on a socket": {data: large / 2, onSocket: true},
	} {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := startPools(t, nodes, freePreset)
			request := b.payment(ann, firstPending, c.data, c.blob)
			if c.isResent {
				b.first.respondTo(strings.NewReader(request))
			}
			if c.inBatch {
				request = batch(request, rpc("eth_blockNumber", ""))
			}
			if c.onSocket {
				b.dial()(request)
			} else {
				b.postAt(0, request)
			}
			b.first.fail(nonceMethod)
			b.wantRefusals(pendingNonce(ann.address()))
			if !c.hidesSender {
				b.wantNonce(bob, firstPending)
			}
		})
	}
}

func TestQueuedOrDroppedTransactionBlocksNoReads(t *testing.T) {
	for name, nonce := range map[string]int64{"queued": firstPending + 5, "dropped": firstPending} {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			b := startPools(t, nodes, freePreset)
			b.pay(ann, nonce)
			if name == "dropped" {
				b.first.with(func() { clear(b.first.pending) })
			}
			time.Sleep(time.Second) // virtual
			b.wantNonce(ann, firstPending)
			b.first.fail("*")
			b.wantNonce(ann, firstPending)
		})
	}
}
