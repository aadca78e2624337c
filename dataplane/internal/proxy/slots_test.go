package proxy

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// slotChain makes a block every period, with the timestamp that a clock shows which is ahead by so much.
type slotChain struct {
	id            string
	period, ahead time.Duration
	settings      string
	fields        []string
}

var headerNumber = regexp.MustCompile(`"number":"(0x[0-9a-f]+)"`)

// follow requests the head once a second for two minutes. It returns how often the head was bought,
// and by how much a block was seen late, the first minute aside.
func (s slotChain) follow(t *testing.T) (bought int, late time.Duration) {
	q := newQueueBench(t, strings.Replace(alchemyFree, "UP,", "UP,"+s.settings, 1))
	chain := &chainBench{special: map[string]string{"eth_chainId": `"result":"` + s.id + `"`}}
	made := func(n uint64) time.Time { return q.begin.Add(time.Duration(int64(n)-5000) * s.period) }
	head := func() uint64 { return 5000 + uint64(time.Since(q.begin)/s.period) }
	q.script(func(request string, _ int) string {
		chain.change(func() { chain.head = head() })
		response := headerNumber.ReplaceAllStringFunc(chain.serve([]byte(bodyOf(request))), func(member string) string {
			n, _ := strconv.ParseUint(headerNumber.FindStringSubmatch(member)[1], 0, 64)
			return fmt.Sprintf(`%s,"timestamp":"%#x"`, member, made(n).Add(s.ahead).Unix())
		})
		return reply("200 OK", response, jsonType)
	})
	time.Sleep(5400 * time.Millisecond) // virtual
	for range 120 {
		c := q.postCalls(call("1", `eth_getBlockByNumber ["latest",true]`), s.fields...)
		<-c.done
		var got struct{ Result struct{ Number string } }
		_ = json.Unmarshal([]byte(c.body), &got)
		n, _ := strconv.ParseUint(got.Result.Number, 0, 64)
		if n < head() && time.Since(q.begin) > time.Minute {
			late = max(late, time.Since(made(n+1)))
		}
		for range 10 {
			time.Sleep(100 * time.Millisecond) // virtual
			due, _ := q.state.Chains().Due(q.proxy.Clock())
			for _, polled := range due {
				polled.Poll(q.proxy.Clock, q.proxy.Poll)
			}
		}
	}
	for _, a := range q.sent() {
		bought += strings.Count(a.text, `"latest"`)
	}
	return bought, late
}

func TestHeadIsKeptUntilTheNextSlot(t *testing.T) {
	const slot = 12 * time.Second
	for name, tc := range map[string]struct {
		chain slotChain
		kept  bool
	}{
		"Ethereum":                {slotChain{id: "0x1", period: slot}, true},
		"every other slot missed": {slotChain{id: "0x1", period: 2 * slot}, false},
		"an unknown chain":        {slotChain{id: "0x539", period: slot}, false},
		"a fork with its id":      {slotChain{id: "0x1", period: 7 * time.Second}, false},
		"our clock is behind":     {slotChain{id: "0x1", period: slot, ahead: 4 * time.Second}, false},
		"our clock is ahead":      {slotChain{id: "0x1", period: slot, ahead: -time.Minute}, false},
		"another latest_ttl":      {slotChain{id: "0x1", period: slot, settings: "jsonrpc: {latest_ttl: 1900ms},"}, false},
		"no-cache":                {slotChain{id: "0x1", period: slot, fields: []string{"Cache-Control: no-cache"}}, false},
	} {
		inBubble(t, name, func(t *testing.T) {
			bought, late := tc.chain.follow(t)
			if kept := bought <= 14; kept != tc.kept || late > 2*time.Second {
				t.Errorf("the head is bought %d times in ten slots, and seen up to %v late", bought, late)
			}
		})
	}
}

func TestPastNoncesAreStored(t *testing.T) {
	for block, paid := range map[string]int{`"0x100"`: 1, `"finalized"`: 1, `"latest"`: 3, `"pending"`: 3} {
		inBubble(t, block, func(t *testing.T) {
			q := newBatchBench(t, alchemyFree, 0)
			for range 3 {
				q.postCalls(call("1", `eth_getTransactionCount ["0x1",`+block+`]`)).want(t, 200, 0)
			}
			if got := q.paidCalls(); got != paid {
				t.Errorf("paid %d times, want %d", got, paid)
			}
		})
	}
}
