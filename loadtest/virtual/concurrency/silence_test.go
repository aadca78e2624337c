package concurrency

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

const (
	withSpare = `plan: p, auth: {type: bearer}, order: [first],
  accounts: {first: {keys: [{value_env: A}]}, spare: {upstream: %q, keys: [{value_env: B}]}}`
	fiveASecond = unlimited + "plans: {p: {windows: {second: {limit: 5, per: 1s, shape: bucket}}}}\n"
)

func startWithSpare(t *testing.T, nodes int, provider string) *site {
	spare := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	return start(t, nodes, provider+", "+fmt.Sprintf(withSpare, spare.URL), fiveASecond)
}

func TestSilentUpstreamKeepsNoReadFromTheSpare(t *testing.T) {
	for _, row := range []struct {
		most    int
		timeout time.Duration
		served  int // Callers that give up lose the reads that reveal the silence.
	}{{1, time.Minute, 50}, {4, time.Minute, 50}, {4, 2 * time.Second, 46}} {
		onFleets(t, func(t *testing.T, nodes int) {
			s := startWithSpare(t, nodes, fmt.Sprint("cache_ttl: 1s, timeout: {read: 10s}, max_concurrent: ", row.most))
			statuses := s.steadily(50, row.timeout, func(i int) string { return s.url(i, fmt.Sprint("model/", i), time.Hour) })
			s.expect(row.most, statuses, row.served)
		})
	}
}

func TestReadsWaitForTheSpareWhileTheUpstreamHangs(t *testing.T) {
	onFleets(t, func(t *testing.T, nodes int) {
		s := startWithSpare(t, nodes, "max_concurrent: 1")
		e2e.Together(2, func(i int) {
			time.Sleep(time.Duration(i) * 5 * time.Second) // virtual
			s.expect(1, s.burst(1+i*19, fmt.Sprint("model/", i), 12*time.Second, time.Minute), 1+i*19)
		})
	})
}

func TestSilentUpstreamKeepsNoReadFromAStaleCopy(t *testing.T) {
	for timeout, least := range map[time.Duration]int{time.Minute: 40, 2 * time.Second: 28} {
		onFleets(t, func(t *testing.T, nodes int) {
			var isSilent atomic.Bool
			s := &site{t: t}
			s.start(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if isSilent.Load() {
					<-r.Context().Done()
				}
			}), nodes, "max_concurrent: 1, cache_ttl: 40s, timeout: {read: 8s}, retry: {times: 0}", unlimited)
			s.burst(40, "page", 0, time.Minute)
			time.Sleep(41 * time.Second) // virtual
			isSilent.Store(true)
			statuses := s.steadily(40, timeout, func(i int) string { return s.url(i, fmt.Sprint("page", i), 0) })
			if statuses[http.StatusOK] < least {
				t.Errorf("callers that wait %s get %v, want %d served", timeout, statuses, least)
			}
		})
	}
}

func TestSilentSpareTakesNothingOfTheLimit(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		spare := e2e.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}))
		s := &site{t: t}
		s.start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var call struct{ ID json.RawMessage }
			_ = json.NewDecoder(r.Body).Decode(&call)
			time.Sleep(50 * time.Millisecond) // virtual
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":"0x1"}`, call.ID)
		}), 0, "max_concurrent: 1, protocol: jsonrpc, jsonrpc: {chain: evm}, "+fmt.Sprintf(withSpare, spare.URL), fiveASecond)
		for i := range 300 {
			a := s.Client.Send(http.MethodPost, s.URL(0)+"/api/", fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"eth_gasPrice","params":[%d]}`, i))
			if a.Status != http.StatusOK {
				t.Fatalf("read %d: %d %s", i, a.Status, a.Body)
			}
			time.Sleep(450 * time.Millisecond) // virtual
		}
	})
}
