package clients

import (
	"testing"
	"time"
)

// The head moves to step 1 at 1,000 ms and to step 2 at 2,000 ms.
func TestJudgeVerdicts(t *testing.T) {
	at := func(ms int) time.Time { return time.Unix(1e9, 0).Add(time.Duration(ms) * time.Millisecond) }
	instant := func(ms int) span { return span{at(ms), at(ms)} }
	const first, second, third = `"result":0`, `"result":1`, `"result":2`
	latest := &scriptedCall{newCall("eth_getBalance", `"0x1","latest"`), atLatest, []string{first, second, third}}
	receipt := &scriptedCall{newCall("eth_getTransactionReceipt", `"0x1"`), heightAt(1), []string{nullReply, second, second}}
	old := &scriptedCall{newCall("eth_getLogs", "{}"), oldBlocks, []string{first, first, first}}
	for _, c := range []struct {
		name  string
		call  *scriptedCall
		reply string
		sent  int
		given int // when the spare gave that reply to an earlier read, or to this one if it equals sent; 0 = never
		seen  int // when step 1 was seen through the node; 0 = never
		want  string
	}{
		{"within latest_ttl", latest, first, 1100, 0, 0, ""},
		{"beyond latest_ttl", latest, first, 1200, 0, 0, staleResult},
		{"from the future", latest, third, 1200, 0, 0, staleResult},
		{"after the block was seen", latest, first, 1100, 0, 1050, olderResult},
		{"null after the block was seen", receipt, nullReply, 1100, 0, 1050, olderResult},
		{"faulty, within latest_ttl", latest, first, 1600, 1500, 0, ""},
		{"faulty, beyond latest_ttl", latest, first, 1700, 1500, 0, longReuse},
		{"faulty null, same head", receipt, nullReply, 1900, 1300, 0, ""},
		{"faulty null, next head", receipt, nullReply, 2200, 1300, 0, longReuse},
		{"pruned, within cache_ttl", old, emptyReply, 1400, 500, 0, ""},
		{"pruned, beyond cache_ttl", old, emptyReply, 1600, 500, 0, longReuse},
		{"hedge, block not seen", latest, first, 1500, 1500, 0, ""},
		{"hedge, block seen", latest, first, 1500, 1500, 1050, lateHedge},
	} {
		r := read{span: instant(c.sent), serial: c.sent, call: c.call, reply: c.reply}
		h := &history{changes: []span{instant(0), instant(1000), instant(2000)}, reads: []read{r}}
		if c.given > 0 {
			h.reads = append(h.reads, read{span: instant(c.given), serial: c.given, call: c.call, reply: c.reply})
			h.answers = []answer{{from: spareBackend, serial: c.given, call: c.call.rpcCall, reply: c.reply, faulty: true, at: at(c.given), step: c.given / 1000}}
		}
		if c.seen > 0 {
			h.sightings = []sighting{{instant(c.seen), 0, heightAt(1)}}
		}
		equal(t, c.name, newJudge(h, true).verdict(r), c.want)
	}
}
