// Package filter keeps an Ethereum filter with the upstream that made it. The id that a caller gets
// names that upstream, so every node can route a poll and none stores anything.
package filter

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// A tag is marker and Home, in front of the digits of the provider's id. The id stays a hexadecimal
// number without leading zeros, because some clients parse it as one.
const (
	marker         = "f17e"
	upstreamDigits = 6
	homeDigits     = upstreamDigits + 4
	tagLength      = len(marker) + homeDigits
)

// Home is where a filter was made: an upstream, and an account there.
type Home [homeDigits]byte

// NewHome derives a Home from an upstream's URL and something that tells its accounts apart.
func NewHome(upstream, account string) (h Home) {
	u, a := sha256.Sum256([]byte(upstream)), sha256.Sum256([]byte(account))
	hex.Encode(h[:upstreamDigits], u[:upstreamDigits/2])
	hex.Encode(h[upstreamDigits:], a[:(homeDigits-upstreamDigits)/2])
	return h
}

// SameUpstream reports whether two homes differ in the account at most.
func (h Home) SameUpstream(other Home) bool {
	return bytes.Equal(h[:upstreamDigits], other[:upstreamDigits])
}

// MayOccur is a quick test of a request body; false = no call in it concerns a filter.
func MayOccur(body []byte) bool { return bytes.Contains(body, []byte("Filter")) }

// Creates reports whether the result of a call is the id of a new filter.
func Creates(c *jsonrpc.Call) bool {
	switch string(c.Method) {
	case "eth_newFilter", "eth_newBlockFilter", "eth_newPendingTransactionFilter":
		return true
	}
	return false
}

// Continues reports whether a call takes the changes of a filter or ends it, which needs no particular block.
func Continues(c *jsonrpc.Call) bool {
	return string(c.Method) == "eth_getFilterChanges" || string(c.Method) == "eth_uninstallFilter"
}

var firstParam = []string{"0"}

// digits is the rest of a JSON string from where the tag belongs; nil for any other value.
func digits(id []byte) []byte {
	if len(id) < 2 || id[0] != '"' {
		return nil
	}
	return bytes.TrimPrefix(id[1:], []byte("0x"))
}

// tagOf is the tag in the filter id that a call uses; nil if there is none.
func tagOf(c *jsonrpc.Call) []byte {
	switch string(c.Method) {
	case "eth_getFilterChanges", "eth_getFilterLogs", "eth_uninstallFilter":
		id := digits(jsonrpc.At(c.Params, firstParam))
		if len(id) > tagLength && bytes.HasPrefix(id, []byte(marker)) && !bytes.Contains(id[:tagLength], []byte{'\\'}) {
			return id[:tagLength]
		}
	}
	return nil
}

// HomeOf is the home of the filter that a call uses.
func HomeOf(c *jsonrpc.Call) (h Home, ok bool) {
	tag := tagOf(c)
	if tag == nil {
		return h, false
	}
	return Home(tag[len(marker):]), true
}

// Untag restores the provider's ids in the calls of body whose home is known. It edits body in
// place, and calls are invalid afterwards.
func Untag(body []byte, calls []jsonrpc.Call, known func(Home) bool) []byte {
	for i := len(calls) - 1; i >= 0; i-- {
		if h, ok := HomeOf(&calls[i]); ok && known(h) {
			at := cap(body) - cap(tagOf(&calls[i]))
			body = slices.Delete(body, at, at+tagLength)
		}
	}
	return body
}

// Tag adds the home to the ids of new filters in the response to a request. It returns nil if
// there are none.
func Tag(request, response []byte, h Home) []byte {
	var b jsonrpc.Batch
	if b.Parse(request) != nil {
		return nil
	}
	for i := range b.Calls {
		b.Calls[i].Asked = true
	}
	answers := make([]jsonrpc.Answer, len(b.Calls))
	_, _ = b.ParseAnswer(response, answers) // those beside a malformed one are still usable
	var places []int
	for i := range answers {
		if id := digits(answers[i].Result); id != nil && Creates(&b.Calls[i]) {
			places = append(places, cap(response)-cap(id))
		}
	}
	if places == nil {
		return nil
	}
	slices.Sort(places)
	tagged, from := make([]byte, 0, len(response)+len(places)*tagLength), 0
	for _, at := range places {
		tagged, from = append(append(append(tagged, response[from:at]...), marker...), h[:]...), at
	}
	return append(tagged, response[from:]...)
}
