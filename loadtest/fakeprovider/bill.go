package fakeprovider

import (
	"bytes"
	"encoding/json"
	"io"
	"math"
	"net/http"
	"strconv"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/shared/config"
)

// bill is what one request costs its account. JSON-RPC calls are items that are counted,
// refused and settled one by one; behind those of a batch comes what it costs beside them.
// Any other request is one item. The zero value is of a request that nobody counts.
type bill struct {
	*account
	key    string // its name
	items  []item
	calls  bool
	batch  bool
	actual config.Units // what the answer says that it has cost, where the plan has that
}

type item struct {
	costs   meter.Costs // by the list
	charged meter.Costs // once it is settled
	ticket  meter.Ticket
	full    *spent // the window that refuses it
}

// charge counts a request with that key, if its account has a plan. It reports false if
// that has settled the matter: the account has no room for the request, or the body,
// which is read if it holds calls, broke off.
func (s *Server) charge(a *answer, r *http.Request, t target, key string, admitted int64) bool {
	holder, known := s.accounts.Load().keys[secret{t.provider, key}]
	if !known {
		return true
	}
	methods, batch := []string{""}, false
	isRPC := t.isRPC() && r.Method == http.MethodPost
	if isRPC {
		body, err := io.ReadAll(io.LimitReader(r.Body, maxRPCBody+1))
		if err != nil {
			a.reset()
			return false
		}
		r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body), r.Body))
		methods, batch = rpcMethods(body)
	}
	b := bill{account: holder.account, key: holder.keyName, calls: isRPC, batch: batch}
	for _, method := range methods {
		b.items = append(b.items, b.take(s.now(), admitted, b.tariff.price(r, t.path, isRPC, method)))
	}
	if batch {
		b.items = append(b.items, b.take(s.now(), admitted, b.tariff.all(b.tariff.plan.BatchExtra)))
	}
	b.actual = b.items[0].costs[0]
	if asked, err := strconv.ParseFloat(r.URL.Query().Get(actualParam), 64); err == nil {
		b.actual = config.Units(math.Round(asked * float64(config.Unit)))
	}
	a.bill = b
	if full := b.refused(); full != nil {
		drain(r)
		chargeThrottled(a, t.provider, *full)
		refuseForQuota(a, t, *full)
		return false
	}
	return true
}

// Charge bills the longest window of an account for what came without a request, such as a pushed message.
func (s *Server) Charge(account string, cost config.Units) {
	for _, a := range s.accounts.Load().all {
		if a.name == account {
			a.meter.Take(s.now(), 0, "", meter.Costs{cost}, false)
		}
	}
}

// actualParam lets a request cost another price than that of the list.
const actualParam = "actual_cost"

// rpcMethods are the methods that a body calls, "" for what is no call.
func rpcMethods(body []byte) (methods []string, batch bool) {
	var calls []json.RawMessage
	if batch = json.Unmarshal(body, &calls) == nil && len(calls) > 0; !batch {
		calls = []json.RawMessage{body}
	}
	for _, raw := range calls {
		var call rpcRequest
		_ = json.Unmarshal(raw, &call)
		methods = append(methods, call.Method)
	}
	return methods, batch
}

func (b *bill) take(now, admitted int64, costs meter.Costs) item {
	ticket, full := b.meter.Take(now, admitted, b.key, costs, b.refuses)
	i := item{costs: costs, ticket: ticket}
	if full >= 0 {
		w := b.tariff.plan.Windows[b.tariff.windows[full]]
		frees := b.meter.Left(now)[full].Frees
		i.full = &spent{
			window: b.tariff.windows[full], limit: w.Limit.String(),
			long:   w.Per.Length() == 0 || w.Per.Length() >= 24*time.Hour,
			resets: time.Duration(frees - now), at: time.Unix(0, frees),
		}
	}
	return i
}

// refused is the window that has no room for the whole request; nil = none.
func (b *bill) refused() *spent {
	if b.batch || len(b.items) == 0 {
		return nil
	}
	return b.items[0].full
}

// refusedCall is the window that has no room for the ith call of a batch; nil = none.
func (b *bill) refusedCall(i int) *spent {
	if !b.batch {
		return nil
	}
	return b.items[i].full
}

// settleCall ends the counting of the ith call, whose answer has that code.
func (b *bill) settleCall(i, code int) {
	if b.calls {
		b.settle(&b.items[i], code)
	}
}

// settleAll ends the counting of a request that is answered with that status, and tells
// in the answer what the plan says that answers tell.
func (b *bill) settleAll(header http.Header, status int, now int64) {
	if b.account == nil {
		return
	}
	if actual := b.tariff.plan.Actual; actual != nil && !b.calls && b.refused() == nil {
		header.Set(actual.Header, b.actual.String())
		for i, window := range b.tariff.windows {
			if actual.Window == "" || actual.Window == window {
				b.items[0].costs[i] = b.actual
			}
		}
	}
	if !b.calls || status != http.StatusOK { // else each call has its own code
		for i := range b.items {
			b.settle(&b.items[i], status)
		}
	}
	b.tell(header, now)
}

// cancel makes the request cost nothing.
func (b *bill) cancel() {
	for i := range b.items {
		b.meter.Settle(&b.items[i].ticket, meter.Costs{})
	}
}

func (b *bill) settle(i *item, status int) {
	if i.full == nil {
		i.charged = b.tariff.charged(i.costs, status)
		b.meter.Settle(&i.ticket, i.charged)
	}
}

// tell sets the counters of the plan.
func (a *account) tell(header http.Header, now int64) {
	left := a.meter.Left(now)
	for _, c := range a.tariff.plan.Counters {
		for i, window := range a.tariff.windows {
			if window != c.Window {
				continue
			}
			for name, value := range map[string]string{
				c.Limit:     a.tariff.plan.Windows[window].Limit.String(),
				c.Remaining: left[i].Units.String(),
				c.Reset:     writeTime(c.Format, now, left[i].Frees),
			} {
				if name != "" {
					header.Set(name, value)
				}
			}
		}
	}
}

// writeTime writes a moment, in unix nanoseconds, in a format of counters.
func writeTime(format string, now, at int64) string {
	wait, moment := time.Duration(at-now), time.Unix(0, at).UTC()
	switch format {
	case "ms":
		return strconv.FormatInt(wait.Milliseconds(), 10)
	case "epoch":
		return strconv.FormatInt(moment.Unix(), 10)
	case "epoch_ms":
		return strconv.FormatInt(moment.UnixMilli(), 10)
	case "iso":
		return moment.Format(time.RFC3339)
	case "http_date":
		return moment.Format(http.TimeFormat)
	case "datetime":
		return moment.Format("2006-01-02 15:04:05 -0700")
	case "duration":
		return wait.Round(time.Second).String()
	case "hms":
		return time.Time{}.Add(wait).Format("15:04:05")
	}
	return strconv.FormatInt(int64((wait+time.Second-1)/time.Second), 10)
}
