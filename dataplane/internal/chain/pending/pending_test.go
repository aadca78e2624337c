package pending

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
)

const (
	// unsigned has the nonce 7.
	unsigned = `"0x02c50182000780`
	send     = `{"jsonrpc":"2.0","id":1,"method":"eth_sendRawTransaction","params":[` + unsigned + `"]}`
	read     = `{"jsonrpc":"2.0","id":2,"method":"eth_getTransactionCount","params":["0x01","pending"]}`
	hash     = `{"id":1,"result":"0x00000000000000000000000000000000000000000000000000000000000000ab"}`
)

func newChain() *chain.Chain {
	return chain.NewSet(nil).Use(0, 1, []byte("/"), chain.Settings{Upstreams: []string{"a", "b"}})
}

func review(c *chain.Chain, now time.Duration, upstream, request, response string) (announced int, corrected []byte) {
	calls := Find([]byte(request), json.Valid([]byte(request)))
	if calls == nil {
		return 0, nil
	}
	calls.Chain, calls.Sent = c, int64(now)
	news, corrected := calls.Review(int64(now), upstream, []byte(response))
	return len(news), corrected
}

func TestWhatCountsAsAccepted(t *testing.T) {
	failure := func(message string) string {
		return fmt.Sprintf(`{"id":1,"error":{"code":-32000,"message":%q}}`, message)
	}
	const cut = `{"method":"eth_sendRawTransaction","params":[` + unsigned + "000"
	for _, c := range []struct {
		request, response string
		want              int
	}{
		{send, hash, 1},
		{send, `{"id":1,"result":{"transactionHash": "0xab"}}`, 1},
		{send, failure("already known"), 1},
		{send, failure("AlreadyKnown"), 1},
		{send, failure("Known transaction"), 1},
		{send, failure("transaction already imported"), 1},
		{send, failure("unknown transaction type"), 0},
		{send, failure("insufficient funds"), 0},
		{send, `{"id":1,"result":null}`, 0},
		{send, "", 0},
		{strings.TrimSuffix(send, `"]}`), hash, 1},
		{cut, hash, 1},
		{"[" + cut, `[{"id":3,"result":"0x10"},` + hash + "]", 1},
		{"[" + read + "," + cut, `[{"id":3,"result":"0x10"},` + failure("insufficient funds") + "]", 0},
	} {
		if got, _ := review(newChain(), 0, "a", c.request, c.response); got != c.want {
			t.Errorf("%s, %s: got %d acceptances, want %d", c.request, c.response, got, c.want)
		}
	}
}

func TestUnknownSenderRefusesOnlyTheEqualNonce(t *testing.T) {
	for _, c := range []struct {
		acceptedAt, readAt string
		nonce              int
		after              time.Duration
		isRefused          bool
	}{
		{"a", "b", 7, time.Second, true},
		{"b", "a", 7, 119 * time.Second, true},
		{"a", "b", 7, 2 * time.Minute, false},
		{"a", "b", 6, time.Second, false},
		{"a", "b", 8, time.Second, false},
		{"a", "a", 7, time.Second, false},
		{"a b", "b", 7, time.Second, false},
	} {
		network := newChain()
		for upstream := range strings.FieldsSeq(c.acceptedAt) {
			review(network, 0, upstream, send, hash)
		}
		if _, corrected := review(network, c.after, c.readAt, read, fmt.Sprintf(`{"id":2,"result":"%#x"}`, c.nonce)); (corrected != nil) != c.isRefused {
			t.Errorf("%+v: got %q", c, corrected)
		}
	}
}

// A correction keeps valid JSON valid, and loses no transaction's hash.
func FuzzReview(f *testing.F) {
	f.Add("["+send+","+read+"]", "["+hash+`,{"id":2,"result":"0x7"}]`)
	f.Add("["+send+","+strings.Replace(read, `"id":2`, `"id":1`, 1)+"]", "["+hash+`,{"id":1,"result":"0x7"}]`)
	f.Add(read, `{"id":2,"result":"0x7"}`)
	f.Fuzz(func(t *testing.T, request, response string) {
		network := newChain()
		review(network, 0, "a", send, hash)
		_, corrected := review(network, time.Second, "b", request, response)
		if corrected == nil || !json.Valid([]byte(response)) {
			return
		}
		if !json.Valid(corrected) || (strings.HasPrefix(response, "["+hash) && !strings.Contains(string(corrected), hash)) {
			t.Errorf("got %s", corrected)
		}
	})
}
