package attempt_test

import (
	"testing"

	"apiproxy.internal/dataplane/internal/proxy/dispatch/attempt"
	"apiproxy.internal/dataplane/internal/proxy/dispatch/parttest"
)

const (
	read, write   = parttest.Read, parttest.Write
	result        = `{"jsonrpc":"2.0","id":1,"result":"0x1"}`
	null          = `{"jsonrpc":"2.0","id":1,"result":null}`
	unknownMethod = `{"jsonrpc":"2.0","id":1,"error":{"code":-32601}}`
	wrongParams   = `{"jsonrpc":"2.0","id":1,"error":{"code":-32602}}`
	noBatches     = `{"jsonrpc":"2.0","id":null,"error":{"code":-32600}}`
)

func TestWhoseFaultASparesErrorIs(t *testing.T) {
	type row struct {
		calls, body string
		status      int
		want        attempt.Shortfall
	}
	parttest.Run(t, map[string]row{
		"a route that it has never served":       {"", "", 404, attempt.Unsupported},
		"an unmet condition":                     {"", "", 412, attempt.BadRequest},
		"an unexplained refusal of a route":      {"", "", 405, attempt.Unserved},
		"an unknown method":                      {read, unknownMethod, 200, attempt.Unsupported},
		"an unknown method in a batch":           {"[" + read + "]", "[" + unknownMethod + "]", 200, attempt.SomeMethodsUnsupported},
		"wrong parameters":                       {read, wrongParams, 200, attempt.BadRequest},
		"it takes no batches":                    {"[" + read + "]", noBatches, 400, attempt.Unsupported},
		"a batch's write may have been executed": {"[" + write + "]", noBatches, 400, attempt.BadRequest},
		"an unpaid bill":                         {read, "pay", 402, attempt.Declined},
	}, func(t *testing.T, row row) {
		n := parttest.NewNode(t)
		r := n.Request(t, row.calls)
		r.Respond(row.status, row.body)
		a := r.History.Last
		a.Server = n.Spare
		if got := a.FindShortfall(); a.HasServedRead() || got != row.want {
			t.Errorf("served %v, shortfall %d, want %d", a.HasServedRead(), got, row.want)
		}
	})
}

func TestMeaningOfAResponse(t *testing.T) {
	type row struct {
		calls, body         string
		status              int
		quality             attempt.Quality
		serves, isRetryable bool
	}
	parttest.Run(t, map[string]row{
		"a result":                             {read, result, 200, attempt.Good, true, false},
		"null may come from a lagging node":    {read, null, 200, attempt.Inconclusive, true, false},
		"an error within a batch":              {"[" + read + "]", "[" + wrongParams + "]", 200, attempt.Inconclusive, false, false},
		"a missing page at the first upstream": {"", "", 404, attempt.Inconclusive, true, false},
		"a broken page":                        {"", "", 500, attempt.Failure, false, false},
		"a throttle":                           {"", "", 429, attempt.Failure, false, false},
		"a gateway fails a GET":                {"", "", 502, attempt.Failure, false, true},
		"a gateway fails a POST that reads":    {read, "", 502, attempt.Failure, false, true},
		"a gateway fails a transaction":        {write, "", 502, attempt.Failure, false, false},
	}, func(t *testing.T, row row) {
		r := parttest.NewNode(t).Request(t, row.calls)
		r.Respond(row.status, row.body)
		if a := r.History.Last; a.Quality() != row.quality || a.HasServedRead() != row.serves || a.IsRetryable() != row.isRetryable {
			t.Errorf("quality %d, serves %v, retryable %v; want %+v", a.Quality(), a.HasServedRead(), a.IsRetryable(), row)
		}
	})
}
