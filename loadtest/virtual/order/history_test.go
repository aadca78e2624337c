package order

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
)

const (
	getLogs   = "eth_getLogs"
	logsInAll = 10
)

// A logRange is a range of blocks with logsInAll logs at equal distances.
type logRange struct {
	from, to   int64
	emptyBelow int64 // Older blocks have no transactions.
}

// keptFrom is an upstream that lacks the receipts below a block, and leaves their logs out without an error.
func (r logRange) keptFrom(oldest int64, prunedReceipts scripted.Outcome) func(evm.Call) (scripted.Outcome, bool) {
	return func(c evm.Call) (scripted.Outcome, bool) {
		switch c.Method {
		case getLogs:
			var logs []string
			for i := range int64(logsInAll) {
				if block := r.to - i*(r.to-r.from)/logsInAll; block >= oldest {
					logs = append([]string{fmt.Sprintf(`{%s,"logIndex":"0x0","topics":[],"data":"0x","removed":false}`, place(block))}, logs...)
				}
			}
			return scripted.Result("[" + strings.Join(logs, ",") + "]"), true
		case "eth_getBlockReceipts":
			switch block := resolve(param(c, 0), r.to); {
			case block < oldest:
				return prunedReceipts, true
			case block < r.emptyBelow:
				return scripted.Result("[]"), true
			default:
				return scripted.Result(fmt.Sprintf(`[{%s,"status":"0x1","logs":[]}]`, place(block))), true
			}
		}
		return scripted.Outcome{}, false
	}
}

func place(block int64) string {
	return fmt.Sprintf(`"blockNumber":"%#x","blockHash":%q,"transactionHash":"0x%064x"`, block, hash(block), block)
}

// Case 2243.
func TestPrunedSpareServesNoShortList(t *testing.T) {
	spares := map[string]struct {
		kept   int64 // how many blocks; 0 for all
		pruned scripted.Outcome
	}{
		"whole history":     {},
		"pruned to null":    {10_500, scripted.Result("null")},
		"pruned to []":      {10_500, scripted.Result("[]")},
		"pruned with error": {10_500, scripted.Error(http.StatusOK, 4444, "pruned history unavailable")},
	}
	onOneAndThree(t, func(g *grid) {
		g.hasCache = true
		head := newChain("", g.start, 2*time.Second).headAt(g.start)
		for rangeName, r := range map[string]logRange{
			"around the edge": {from: head - 11_000, to: head - 10_001},
			"from block 0":    {to: head - 100, emptyBelow: 46_147}, // as on Ethereum
		} {
			for spareName, spare := range spares {
				for faultName, f := range map[string]func(scripted.Request) fault{"logs fail": failing(getLogs, 1), "outage": outage} {
					tr := g.add(rangeName+", "+spareName+", "+faultName, "preset: alchemy-payg", 2*time.Second, 0, 0)
					tr.first.special, tr.spare.special = r.keptFrom(0, spare.pruned), r.keptFrom(0, spare.pruned)
					if spare.kept > 0 {
						tr.spare.special = r.keptFrom(head-spare.kept, spare.pruned)
					}
					tr.script = func() {
						tr.repeat(1, time.Second, readHead)
						tr.first.setFault(f)
						tr.wantAllLogs("while the first upstream fails", r, spare.kept == 0)
						tr.first.setFault(nil)
						time.Sleep(40 * time.Second) // virtual
						tr.wantAllLogs("after it has recovered", r, true)
					}
				}
			}
		}
	})
}

// wantAllLogs requests the range at each node.
func (tr *trial) wantAllLogs(when string, r logRange, mustServe bool) {
	logs := call{getLogs, fmt.Sprintf(`{"address":"0x%040x","fromBlock":"%#x","toBlock":"%#x"}`, 1, r.from, r.to)}
	for range tr.urls {
		switch list := tr.next().send([]call{logs})[0]; {
		case list == "" && mustServe:
			tr.errorf("%s: got an error, want the logs", when)
		case list != "" && strings.Count(string(list), "logIndex") != logsInAll:
			tr.errorf("%s: got %d of %d logs", when, strings.Count(string(list), "logIndex"), logsInAll)
		}
	}
}
