package efficiency

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// observed is what a client got. Replies are judged after the run, which that would slow down.
type observed struct {
	sent, received time.Time
	reply          [sha256.Size]byte
	err            error
}

func (r reply) digest() [sha256.Size]byte {
	if r.Error != nil {
		return sha256.Sum256(fmt.Append(nil, "error ", *r.Error))
	}
	return sha256.Sum256(r.Result)
}

func replyAt(chain evm.Chain, c evm.Call, head int64) reply {
	result, failure := chain.Result(c, head)
	return reply{result, failure}
}

// billVerdict is the ideal, which pays once for each distinct call and block and receives the
// result compressed, and what was wrong.
type billVerdict struct {
	ideal                      unitsByKind
	bytes                      int64
	replaced, outdated, failed int
	oldest                     time.Duration
	failure                    string // the first one
}

var nullDigest = reply{Result: []byte("null")}.digest()

func judgeBill(chain evm.Chain, ttl time.Duration, calls []timedCall, seen []observed) (v billVerdict) {
	paid := map[string]bool{}
	for i, c := range calls {
		o := seen[i]
		head := chain.Head(o.sent)
		ideal := replyAt(chain, c.Call, head)
		if key := purchase(c.Call, ideal, head); !paid[key] {
			paid[key] = true
			v.ideal[kindOf(c.Call, ideal.Result)] += c.Units()
			v.bytes += evm.WireSize(ideal.Result)
		}
		if o.err != nil {
			v.failed, v.failure = v.failed+1, cmp.Or(v.failure, o.err.Error())
			continue
		}
		age, known := ageOf(chain, c.Call, o)
		v.oldest = max(v.oldest, age)
		switch {
		case !known:
			v.failed, v.failure = v.failed+1, cmp.Or(v.failure, fmt.Sprintf("no head ever had that result for %s %s", c.Method, c.Params))
		case age <= ttl:
		case len(c.Params) == 0 || strings.Contains(lowerParams(c.Call), "latest") || o.reply == nullDigest:
			v.outdated++
		default:
			v.replaced++
		}
	}
	return v
}

// purchase is equal for calls that the ideal pays for only once.
func purchase(c evm.Call, ideal reply, head int64) string {
	switch {
	case kindOf(c, ideal.Result) == recentLogs:
		// The ideal joins ranges, so that it needs one call for each contract and head.
		var filter struct{ Address string }
		_ = json.Unmarshal(c.Params[0], &filter) // The mix has made it.
		return fmt.Sprint(c.Method, filter.Address, head)
	case ideal.Error != nil || ideal.digest() == nullDigest:
		// These can be equal in two blocks, but nobody knows that without a call.
		return fmt.Sprint(c.Method, lowerParams(c), head)
	}
	return fmt.Sprint(c.Method, lowerParams(c), ideal.digest())
}

// ageOf is for how long a reply had been incorrect when its call was sent.
func ageOf(chain evm.Chain, c evm.Call, o observed) (age time.Duration, known bool) {
	for head := chain.Head(o.received); head >= evm.FirstHead; head-- {
		if replyAt(chain, c, head).digest() == o.reply {
			return max(0, o.sent.Sub(chain.Time(head+1))), true
		}
	}
	return 0, false
}
