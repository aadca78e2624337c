package proxy

import (
	"hash/maphash"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/signal"
)

var requestSeed = maphash.MakeSeed()

// judgeKey draws conclusions on the account's key from the answer. A refusal is believed when
// another key is taken for the same request, or when another request is refused, too.
func (x *exchange) judgeKey(now int64) {
	switch {
	case !x.answered || x.told.part:
	case x.told.means == signal.BadKey:
		x.key.Refused(now, x.hash())
	case x.result.Outcome == outcome.AttemptSuccess:
		x.key.Accepted()
		for _, refused := range x.left.Keys {
			if refused != nil && x.response.Status < 400 {
				refused.Reject(now)
			}
		}
	}
}

// hash tells requests apart by what they ask.
func (x *exchange) hash() uint64 {
	var h maphash.Hash
	h.SetSeed(requestSeed)
	for _, part := range [][]byte{x.token, x.rest, x.query, x.body} {
		_, _ = h.Write(part)
		_ = h.WriteByte(0)
	}
	return h.Sum64()
}
