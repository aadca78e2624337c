package choose_test

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/proxy/dispatch/parttest"
)

// spareServes has the chain ids compared. The first upstream serves chain 1.
func spareServes(chainID string) event {
	return func(s *scene) {
		c := s.request.Turn.Chain(s.Env.Clock())
		if !c.CheckDue(s.Env.Clock(), s.Spare.Name) {
			s.t.Fatal("no check is due")
		}
		c.Check(s.Env.Clock, func(time.Duration) {}, func(r chain.Request) chain.Response {
			if r.Upstream == s.Spare.Name {
				return chain.Response{OK: true, Result: []byte(`"` + chainID + `"`)}
			}
			return chain.Response{OK: true, Result: []byte(`"0x1"`)}
		})
	}
}

// headsAre lets the first upstream and the spare name their heads.
func headsAre(first, spare uint64) event {
	return func(s *scene) {
		c := s.request.Turn.Chain(s.Env.Clock())
		c.Observe(s.Env.Clock(), c.View(), s.First.Name, jsonrpc.Subject{IsHead: true}, jsonrpc.Evidence{Number: first})
		c.Observe(s.Env.Clock(), c.View(), s.Spare.Name, jsonrpc.Subject{IsHead: true}, jsonrpc.Evidence{Number: spare})
	}
}

var sameChain, otherChain = spareServes("0x1"), spareServes("0x89")

func readsLeaveFirst(s *scene) {
	firstHangs(s)
	s.First.Health.Silence.NoteLeft(s.Env.Clock())
}

func firstIsSpent(s *scene) { s.Spend(s.t, 1) }

func TestWhereAFirstAttemptGoes(t *testing.T) {
	const logs, read, write = parttest.LogsUpTo100, parttest.Read, parttest.Write
	const queues = "" // No allowed account can pay at once.
	type row struct {
		calls           string
		events          []event
		account, reason string
	}
	parttest.Run(t, map[string]row{
		"a read":                         {read, []event{sameChain}, "main", ""},
		"a read overflows":               {read, []event{sameChain, firstIsSpent}, "spare", ""},
		"but not to another chain":       {read, []event{otherChain, firstIsSpent}, queues, ""},
		"a REST request has no chain":    {"", []event{otherChain, firstIsSpent}, "spare", ""},
		"a transaction":                  {write, []event{sameChain}, "main", "a transaction prefers the first upstream"},
		"a transaction waits for quota":  {write, []event{sameChain, firstIsSpent}, queues, "a transaction prefers the first upstream"},
		"a transaction cannot wait":      {write, []event{sameChain, firstIsSpent, maxWaitEnds}, "spare", "the first upstream cannot take it soon"},
		"the spare has just failed":      {write, []event{sameChain, spareFails}, "main", "no spare is trusted with a transaction"},
		"the spare's chain is unchecked": {write, nil, "main", "no spare is trusted with a transaction"},
		"a read tries a hanging first":   {read, []event{sameChain, readsLeaveFirst}, "main", ""},
		"one sign does not move a write": {write, []event{sameChain, firstHangs}, "main", "a transaction prefers the first upstream"},
		"a transaction avoids a hang":    {write, []event{sameChain, readsLeaveFirst}, "spare", "the first upstream is unresponsive"},
		"so do logs":                     {logs, []event{sameChain, readsLeaveFirst}, "spare", "the first upstream is unresponsive"},
		"unless the spare is down":       {logs, []event{sameChain, readsLeaveFirst, spareIsDown}, "main", ""},
	}, func(t *testing.T, row row) {
		s := newScene(t, row.calls, row.events)
		r, account := s.request, queues
		s.chooser.ChooseFirst(s.Env.Clock())
		if r.Ticket.Reserve(s.Env.Clock(), &r.History.Last.Reservation, &r.In.Plan.Provider, &r.In.Request, false) == admission.Granted {
			account = r.History.Last.Account.Name
		}
		if reason := r.History.Last.Choice.Reason; account != row.account || reason != row.reason {
			t.Errorf("account %q because %q, want %q because %q", account, reason, row.account, row.reason)
		}
	})
}

func TestWhereAHedgeGoes(t *testing.T) {
	type row struct {
		calls   string
		events  []event
		toSpare bool
	}
	parttest.Run(t, map[string]row{
		"a REST request":                 {"", nil, true},
		"a doubtful spare is enough":     {"", []event{spareFails}, true},
		"the spare is down":              {"", []event{spareIsDown}, false},
		"a read at the head":             {parttest.Read, []event{sameChain, headsAre(100, 100)}, false},
		"the spare has the block":        {parttest.LogsUpTo100, []event{sameChain, headsAre(100, 100)}, true},
		"the spare lags":                 {parttest.LogsUpTo100, []event{sameChain, headsAre(100, 98)}, false},
		"the spare's chain is unchecked": {parttest.LogsUpTo100, []event{headsAre(100, 100)}, false},
		"the spare serves another chain": {parttest.LogsUpTo100, []event{otherChain, headsAre(100, 100)}, false},
	}, func(t *testing.T, row row) {
		s := newScene(t, row.calls, row.events)
		s.chooser.ChooseFirst(s.Env.Clock())
		var got []bool // For each choice, whether it includes the first upstream and the spare.
		for _, c := range s.chooser.ForHedge(nil, s.Env.Clock()) {
			got = append(got, c.Includes(s.request.In.Plan.AccountsAt(s.First)), c.Includes(s.request.In.Plan.AccountsAt(s.Spare)))
		}
		want := []bool{true, false}
		if row.toSpare {
			want = []bool{false, true, true, true}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
