package access

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// A message batch is a body for .../messages/batches. It has bodies for .../messages in requests[].params.

var errNoBatch = errors.New("a message batch needs one list named requests, with one object named params in each element")

// messagesPath is the path of the single requests, or nil if the reading is not of a message batch.
func (r *reading) messagesPath() []byte {
	single, found := strings.CutSuffix(path.Clean(string(r.path)), "/batches")
	if !found || !strings.HasSuffix(single, "/messages") {
		return nil
	}
	return []byte(single)
}

// batchCandidates are those for each request of a message batch. A deny rule on the body of a single
// request is among them, but an allow rule for single requests does not permit batches.
func (l *List) batchCandidates(r reading) candidates {
	c := l.candidates(&r, Body)
	c.perMessage = true
	if l.kind != deny {
		return c
	}
	single := l.matcher(r.folded).Literal(r.method, r.messagesPath(), r.query, r.fields).Candidates()
	single = slices.DeleteFunc(single, func(rule int) bool { return l.rules[rule].RequestJSON == nil })
	if c.rules[len(c.rules)-1] == price.NoRule {
		c.rules = slices.Concat(single, c.rules)
	}
	return c
}

// checkMessages decides on each request of a message batch. One without requests is an ordinary body.
func (c *candidates) checkMessages(batch *document, what string) (denial *Denial) {
	requests, ok := onlyMember(batch.text, "requests")
	if !ok || (requests != nil && requests[0] != '[') {
		return c.list.unreadable(errNoBatch.Error())
	}
	place := 0
	jsonrpc.Elements(requests, func(request []byte) bool {
		place++
		denial = c.checkMessage(batch, request, place)
		return denial == nil
	})
	if denial == nil && (place == 0 || c.list.kind == deny) {
		return c.check(batch, what)
	}
	return denial
}

func (c *candidates) checkMessage(batch *document, request []byte, place int) (denial *Denial) {
	var params []byte
	if request[0] == '{' {
		params, _ = onlyMember(request, "params") // It is nil if it is repeated.
	}
	if params == nil || params[0] != '{' {
		return c.list.unreadable(errNoBatch.Error())
	}
	copies := memlimit.Claim{Of: batch.copies.Of}
	defer copies.Release()
	return c.check(&document{text: params, copies: &copies}, fmt.Sprintf("request %d of the message batch", place))
}
