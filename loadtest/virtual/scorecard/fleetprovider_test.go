//go:build scorecard

package scorecard

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
)

// handshake is added to the first request of a connection, for TCP and TLS.
const handshake = 60 * ms

// provider plays CoinGecko, Zerion and Alchemy. It enforces no limit, so each refusal is the proxy's.
type provider struct {
	chain
	workload               workload
	requests, bill, failed atomic.Int64
	failing                atomic.Int64 // the status of all responses, or 0 while healthy
	connections            sync.Map     // by remote address
	edge                   sync.Map     // the time at which the edge cache stored each URL
	versions               sync.Map     // of wallets, by path
}

func newProvider(w workload) *provider {
	return &provider{workload: w, genesis: time.Now(), blockTime: cmp.Or(w.blockTime, ethereumBlockTime)}
}

func (p *provider) respond(q scripted.Request) scripted.Response {
	_, known := p.connections.LoadOrStore(q.RemoteAddr, true)
	if !known {
		time.Sleep(handshake) // virtual
	}
	oneWay := time.Duration(30+p.requests.Add(1)*17%41) * time.Millisecond
	time.Sleep(oneWay) // virtual
	status, body := int(p.failing.Load()), "{}"
	switch path := q.URL.Path; {
	case status != 0:
		p.failed.Add(1)
	case strings.HasSuffix(path, "/v3/key") && p.workload.settings == pacing:
		body = `{"monthly_call_credit":100000,"current_total_monthly_calls":97000}`
	case strings.HasSuffix(path, "/v3/key"):
		status = 404
	case strings.HasPrefix(path, "/coingecko"):
		body = p.market(q.ResponseHeader, q.Request)
	case strings.HasPrefix(path, "/zerion"):
		p.bill.Add(1)
		version, _ := p.versions.LoadOrStore(path, 0)
		body = fmt.Sprintf(`{"wallet":{"version":%d,"read":%d}}`, version, time.Now().UnixMilli())
	default:
		return q.Respond(oneWay, func(c evm.Call) scripted.Outcome {
			p.bill.Add(computeUnits(c.Method))
			return scripted.Result(p.result(c))
		})
	}
	return scripted.Response{Status: status, Body: body, Delay: oneWay}
}

// market has an edge cache by URL. Each price changes once in a lifetime, at a moment of its own.
func (p *provider) market(h http.Header, q *http.Request) string {
	p.bill.Add(1)
	ids := cmp.Or(q.URL.Query().Get("ids"), q.URL.Query().Get("contract_addresses"))
	life := 20 * time.Second
	if p.workload.preset == "coingecko-demo" || ids == "" {
		life = time.Minute
	}
	read := time.Now()
	if held, ok := p.edge.Load(q.RequestURI); ok && time.Since(held.(time.Time)) < life {
		read = held.(time.Time)
		h.Set("Age", fmt.Sprint(int(time.Since(read).Seconds())))
	}
	p.edge.Store(q.RequestURI, read)
	h.Set("Cache-Control", fmt.Sprintf("max-age=20, public, must-revalidate, s-maxage=%.0f", life.Seconds()))
	var items []string
	for id := range strings.SplitSeq(cmp.Or(ids, "page"), ",") {
		version := (read.UnixMilli() + int64(checksum(id))) / life.Milliseconds()
		items = append(items, fmt.Sprintf(`%q:{"version":%d,"read":%d}`, id, version, read.UnixMilli()))
	}
	return "{" + strings.Join(items, ",") + "}"
}

func computeUnits(method string) int64 {
	switch method {
	case "eth_chainId":
		return 0
	case "eth_blockNumber":
		return 10
	case "eth_call":
		return 26
	}
	return 20
}
