package node

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

func TestStatusHasEveryRequestInOneClass(t *testing.T) {
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(r.URL.Path[len(r.URL.Path)-3:])
		w.WriteHeader(code)
	}))
	defer upstream.Close()
	b := start(t, func(o *Options) {
		o.Source = func() (*config.Document, []config.Problem, string, error) {
			doc, warnings, err := config.Parse(fmt.Appendf(nil, `
rate_limit: {}
plans: {small: {windows: {month: {limit: 1000, per: month}}, costs: [{path: /batch/*, unpriced: true}]}}
providers: {up: {upstream: %q, retry: {times: 0}, plan: small}}
proxy: {unknown_callers: allow}
callers: {job: {addresses: [127.0.0.0/8], deny: {up: [{path: /secret/*}]}, budgets: {up: {month: {limit: 5, per: month}}}}}`, upstream.URL))
			return doc, warnings, "test", err
		}
	})
	rows := []struct{ target, class, cause string }{
		{"/up/403", status.ClassRejected, "credential"},
		{"/up/404", status.ClassRejected, "provider_4xx"},
		{"/up/500", status.ClassFailed, "provider_error"},
		{"/up/200", "", ""},
		{"/up/202", "", ""},
		{"/up/201", status.ClassRefused, "budget"},
		{"/up/secret/200", status.ClassRefused, "denied"},
		{"/up/batch/200", status.ClassRefused, "unpriced"},
		{"/up/200?proxy_token=" + config.GenerateToken(), status.ClassRefused, "unknown_caller"},
		{"/nobody", status.ClassRefused, "no_provider"},
	}
	for _, row := range rows {
		response, body := b.get(row.target)
		waittest.Until(t, "the request is recorded", func() bool { return b.proxy.InFlight() == 0 })
		latest := b.Status().Unserved[0]
		listed := latest.RequestID == response.Header.Get("X-Proxy-Request-ID")
		if listed != (row.cause != "") || (listed && (latest.Class != row.class || latest.Cause != row.cause)) {
			t.Errorf("%+v: %d %s is listed as %+v", row, response.StatusCode, body, latest)
		}
	}
	b.metrics.Tick(b.clock())
	doc := b.Status()
	for name, c := range map[string]struct {
		got  status.Outcomes
		want [4]float64
	}{
		"all": {doc.Outcomes, [4]float64{2, 5, 2, 1}}, "up": {doc.Providers["up"].Outcomes, [4]float64{2, 4, 2, 1}}, "job": {doc.Callers[1].Outcomes, [4]float64{2, 3, 2, 1}},
	} {
		for i, rate := range []float64{c.got.Served, c.got.Refused, c.got.Rejected, c.got.Failed} {
			if math.Round(rate/c.got.Failed) != c.want[i] {
				t.Errorf("%s: %+v, want the proportions %v", name, c.got, c.want)
			}
		}
	}
}

func TestEveryCauseHasWords(t *testing.T) {
	for cause := outcome.Served + 1; cause < outcome.Causes; cause++ {
		if status.Describe(cause.String()) == status.Describe("") {
			t.Errorf("package status does not know %q", cause)
		}
	}
}

func TestReportStaysSmallWithManyCallers(t *testing.T) {
	endings := map[metrics.Ending]uint64{{Caller: "quiet", Cause: outcome.CauseBudget, Status: 429}: 1}
	for i := range 1000 {
		name := fmt.Sprint("a-busy-caller-", i)
		endings[metrics.Ending{Caller: name}] = 100
		endings[metrics.Ending{Caller: name, Cause: outcome.CauseProvider4xx, Status: 404}] = 3
	}
	sums, o := callerSums{}, new(wire.Outcomes)
	unserved := sums.add("up", endings, &metrics.Stats{Window: 10 * time.Second})
	sums.report(o, nil)
	if len(unserved) != 2 || len(o.Callers) != wire.MaxReportedCallers || !o.MoreCallers || o.Callers[0].Name != "quiet" {
		t.Errorf("%+v, and %d callers from %+v", unserved, len(o.Callers), o.Callers[0])
	}
}
