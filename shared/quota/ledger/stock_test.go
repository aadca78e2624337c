package ledger

import (
	"strconv"
	"testing"

	"apiproxy.internal/shared/quota"
)

// restingTokens lets idle nodes report for two seconds, and returns the tokens that they then hold.
func restingTokens(p quota.Params, reports []quota.Report) (tokens int64) {
	var members []Member
	for i := range reports {
		members = append(members, Member{strconv.Itoa(i), 1})
	}
	l := New(0, p, Takeover{Epoch: 1, New: true, Members: members})
	for now := int64(quota.Tick); now < 2*quota.Second; now += quota.Tick {
		l.Confirm(now)
		for i, m := range members {
			r := &reports[i]
			r.Seq++
			a, ok := l.Report(now, m.ID, m.Incarnation, *r)
			if !ok {
				continue
			}
			r.Term = a.Term
			r.Stamp = a.Stamp
			r.Standby = a.Standby
			r.Received = a.Granted
			r.Level = int64(a.Granted.Tokens)
		}
	}
	for _, r := range reports {
		tokens += r.Level
	}
	return tokens / quota.Token
}

func TestWhichBucketsHaveStock(t *testing.T) {
	current := quota.Report{Stocks: true}
	for _, row := range []struct {
		name   string
		params quota.Params
		want   int64
	}{
		{"four requests for each node", quota.Params{Num: 12, Den: 1, Burst: 12}, 9},
		{"two requests for each node", quota.Params{Num: 6, Den: 1, Burst: 6}, 6},
		{"fewer", quota.Params{Num: 5, Den: 1, Burst: 5}, 0},
		{"fast refill", quota.Params{Num: 100, Den: 1, Burst: 12}, 0},
		{"closed", quota.Params{Num: 12, Den: 1, Burst: 12, OnDisconnect: quota.Closed}, 0},
	} {
		got := restingTokens(row.params, []quota.Report{current, current, current})
		if got != row.want {
			t.Errorf("%s: %d tokens rest at the nodes, want %d", row.name, got, row.want)
		}
	}
}
