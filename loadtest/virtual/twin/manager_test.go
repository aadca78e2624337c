package twin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
)

const (
	managerStream = 39

	getNonce   = "eth_getTransactionCount"
	getReceipt = "eth_getTransactionReceipt"
)

// addManager adds a transaction manager. It sends a transaction, and reads its nonce, the receipt and its
// balance in turn until the transaction is mined. One that resends learns of the block from "nonce too low".
func (s *scenario) addManager(r seeded.Dice, resends bool) {
	s.habits = append(s.habits, "transaction manager")
	at := s.begin + r.UpTo((s.length-s.begin)/4)
	for n := int64(0); n < 5 && at < s.length; n++ {
		blocks := (at+3*time.Second+r.UpTo(3*time.Second))/s.blockTime + 1
		minedAt := blocks * s.blockTime
		tx := timeline.Transaction{Sender: walletAddress(0xa11ce), Nonce: timeline.FirstNonce + n, Block: evm.FirstHead + int64(blocks)}
		s.transactions = append(s.transactions, tx)
		add := func(method, format string, args ...any) {
			p := call(method, format, args...)
			p.tx = tx
			switch method {
			case getNonce:
				p.resource = "" // A nonce names no block.
			case getReceipt:
				p.resource = p.Target
			}
			s.operations = append(s.operations, &operation{at: at, sdk: sdks[0], parts: []part{p}})
			at += s.latency + 30*ms
		}
		at = max(at, minedAt-6*time.Second)
		add("eth_sendRawTransaction", "%q", tx.Raw(1))
		for isMined := false; !isMined; at += r.UpTo(500 * ms) {
			isMined = at >= minedAt
			if isMined && resends {
				add("eth_sendRawTransaction", "%q", tx.Raw(2))
			} else {
				add(getNonce, `%q,"latest"`, tx.Sender)
			}
			add(getReceipt, "%q", tx.Hash())
			add("eth_getBalance", `%q,"latest"`, tx.Sender)
		}
	}
}

// drawManager may add a transaction manager.
func (s *scenario) drawManager() {
	if r := seeded.NewDice(s.seed, managerStream); s.plan == alchemy && r.OneIn(3) {
		s.addManager(r, r.OneIn(3))
	}
}

func (p part) isManaged() bool { return p.tx.Sender != "" }

// readManaged completes the outcome of a manager's call. A null receipt and "nonce too low" are
// results for a manager. The null is data that the transaction's block replaces.
func (o *outcome) readManaged(p part, result, message string, line *timeline.Timeline) {
	height, isNumber := timeline.Height([]byte(result))
	switch {
	case p.isWrite():
		o.showsMined = strings.HasPrefix(message, "nonce too low")
		o.served = o.served || o.showsMined
	case p.Route == getNonce:
		o.showsMined = isNumber && height > p.tx.Nonce
	case p.Route != getReceipt:
		o.showsPending = isNumber && height < p.tx.Block
	case result == "null":
		o.served, o.showsPending, o.stamp = true, true, line.ReplacedAt(p.tx.Block-1)
	case o.served:
		o.showsMined, o.stamp = true, line.ReplacedAt(line.Head(line.Now()))
	}
}

// checkMined demands that once a response has shown a transaction as mined, no later request gets a
// null receipt or an older balance. It applies across nodes and to degraded responses, and has no excuse.
func (j *judge) checkMined() {
	proofs := j.attemptsWhere(func(a *attempt) bool { return a.parts[0].showsMined })
	for _, a := range j.attemptsWhere(func(a *attempt) bool { return a.parts[0].showsPending }) {
		p := a.op.parts[0]
		i := slices.IndexFunc(proofs, func(proof *attempt) bool { return proof.op.parts[0].tx == p.tx && proof.end <= a.sent })
		if i < 0 {
			continue
		}
		name := "mined/older-balance"
		if p.Route == getReceipt {
			name = "mined/null-receipt"
		}
		j.add(finding{name: name, attempt: a, previous: proofs[i]}, "%s had shown block %d", proofs[i].op.parts[0].Route, p.tx.Block)
	}
}

func managerScenario(resends bool) *scenario {
	s := &scenario{plan: alchemy, latency: 40 * ms, blockTime: 3 * time.Second, length: time.Minute}
	s.addManager(seeded.NewDice(1, managerStream), resends)
	for i, op := range s.operations {
		op.id = i
	}
	return s
}

func TestTransactionManager(t *testing.T) {
	for name, resends := range map[string]bool{"reads its nonce": false, "sends again": true} {
		for _, layout := range []string{standalone, fleet} {
			t.Run(name+"/"+layout, func(t *testing.T) {
				s := managerScenario(resends)
				report(t, s, play(t, s, layout, *trace))
			})
		}
	}
}

// A provider whose nonces are ahead of its other data looks like a cache that ignores nonces.
func TestJudgeFindsContradictedNonces(t *testing.T) {
	s := managerScenario(false)
	s.sabotage = editBody(func(body []byte) []byte {
		return []byte(strings.Replace(string(body), `"result":"0x7"`, `"result":"0x8"`, 1))
	})
	findings := play(t, s, noProxy, false)
	for _, name := range []string{"mined/null-receipt", "mined/older-balance"} {
		if !slices.ContainsFunc(findings, func(f finding) bool { return f.name == name }) {
			t.Errorf("the judge does not find %s", name)
		}
	}
}
