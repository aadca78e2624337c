package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

// earlyDeadlineConn lets reads time out two seconds early. go-ethereum's next ping is due at the moment
// of the deadline and moves it, so on a busy machine the client never gives up, with or without a proxy.
type earlyDeadlineConn struct{ net.Conn }

func (c earlyDeadlineConn) SetReadDeadline(deadline time.Time) error {
	if !deadline.IsZero() {
		deadline = deadline.Add(-2 * time.Second)
	}
	return c.Conn.SetReadDeadline(deadline)
}

func dialWithEarlyDeadline(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return earlyDeadlineConn{conn}, nil
}

// go-ethereum sends a ping after 30 s of silence, and gives up 30 s later.
func TestEthereumNoticesAHungProvider(t *testing.T) {
	t.Parallel()
	upstream := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		var call struct{ ID int }
		if conn.ReadJSON(&call) == nil && conn.WriteJSON(map[string]any{"jsonrpc": "2.0", "id": call.ID, "result": "0x1"}) == nil {
			<-t.Context().Done()
		}
	}))
	proxy := e2e.Start(t, 1, fmt.Sprintf("providers: {api: {preset: alchemy-free, prefix: /api/, upstream: %q}}", upstream), func(o *cluster.Options) {
		o.RealProviders = true
		o.Lookup = func(name string) (string, bool) { return providerKey, name == "ALCHEMY_API_KEY" }
	})
	dialer := rpc.WithWebsocketDialer(websocket.Dialer{NetDialContext: dialWithEarlyDeadline})
	conn, err := rpc.DialOptions(t.Context(), "ws"+strings.TrimPrefix(proxy.URL(0), "http")+"/api/", dialer)
	check(t, err)
	client := ethclient.NewClient(conn)
	defer client.Close()
	subscription, err := client.SubscribeNewHead(t.Context(), make(chan *types.Header))
	check(t, err)
	select {
	case err := <-subscription.Err():
		if err == nil {
			t.Error("the subscription has ended without an error")
		}
	case <-time.After(3 * time.Minute):
		t.Error("the client still waits for events")
	}
}

const guidesSpare = `plans: {spare: {windows: {day: {limit: 100k, per: day}}}}
providers:
  alchemy:
    preset: alchemy-free
    upstream: %q
    order: [default]
    accounts:
      default: {keys: [{value_env: ALCHEMY_API_KEY}]}
      spare: {plan: spare, upstream: %q, auth: {type: header, header: x-api-key, value_env: SPARE_RPC_KEY}}
`

func TestEthereumReadsFromTheSpareWhileTheProviderHangs(t *testing.T) {
	t.Parallel()
	hung := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }))
	spare := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct{ ID json.RawMessage }
		json.NewDecoder(r.Body).Decode(&call)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":"0x7"}`, call.ID)
	}))
	proxy := e2e.Start(t, 1, fmt.Sprintf(guidesSpare, hung, spare), func(o *cluster.Options) {
		o.RealProviders = true
		o.Lookup = func(name string) (string, bool) {
			return providerKey + name, name == "ALCHEMY_API_KEY" || name == "SPARE_RPC_KEY"
		}
	})
	client, err := ethclient.Dial(proxy.URL(0) + "/alchemy")
	check(t, err)
	defer client.Close()
	var served atomic.Int32
	// The node notices that the first callers have left while the second ones wait.
	for round := range byte(3) {
		e2e.Together(5, func(i int) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if balance, err := client.BalanceAt(ctx, common.Address{round, byte(i)}, nil); err == nil && balance.Int64() == 7 {
				served.Add(1)
			}
		})
	}
	if served.Load() < 5 {
		t.Errorf("%d reads were served, want at least those of the last round", served.Load())
	}
}
