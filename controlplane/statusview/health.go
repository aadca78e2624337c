package statusview

import (
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/status"
)

// healthy is the part of the attempts that a provider may fail without a word.
const healthy = 0.95

// health says in a word or two whether a provider works. level is empty where the state
// of the breaker has a mark of its own.
func (lang *language) health(p *status.Provider) (level, text string) {
	switch {
	case p.State != "closed":
		return "", lang.say("breaker %s", lang.state(p.State))
	case isUnserved(p) && p.Accounts[0].Serves():
		return bad, lang.say("breaker %s", lang.state("open"))
	case isUnserved(p):
		return bad, lang.state(p.Accounts[0].State)
	case p.Outcomes.MostlyUnserved():
		return bad, lang.say("mostly not served")
	case len(p.OpenOn) > 0:
		return warn, lang.say("breaker open on %s", lang.plural(len(p.OpenOn), "node"))
	case p.SuccessRatio < healthy:
		return warn, lang.say("failing")
	case p.Outcomes.Served < healthy*p.Outcomes.Total():
		return warn, lang.say("partly not served")
	}
	return ok, lang.say("healthy")
}

// isUnserved reports whether the provider has accounts, and none of them takes requests.
func isUnserved(p *status.Provider) bool {
	return len(p.Accounts) > 0 && !slices.ContainsFunc(p.Accounts, func(a status.Account) bool { return a.Serves() && !a.IsOpen() })
}

// runsOut reports whether a day or month will be spent within a week, and before it resets.
func runsOut(now time.Time, a *status.Account) bool {
	return a.Serves() && slices.ContainsFunc(a.Windows, func(w status.Window) bool {
		return w.Forecast != nil && w.Forecast.Sub(now) < 7*24*time.Hour && w.ResetsAt != nil && w.ResetsAt.Sub(now) > time.Minute
	})
}

// newAddressLimitView shows the limit of each client address. How much of it is used
// differs from client to client, so it tells what was refused, and who asks most.
func (lang *language) newAddressLimitView(l *status.Limit) limitView {
	v := lang.newLimitView("per_ip", lang.say("Each client address"), "per_ip", l)
	v.Clients = true
	if l == nil {
		return v
	}
	share := 0.0
	if asked := l.AdmittedPerSecond + l.RejectedPerSecond; asked > 0 {
		share = l.RejectedPerSecond / asked
	}
	v.Used = lang.say("at most %s", lang.limitRate(l.Rate))
	v.Percent, v.Fill = lang.percent(share), short(share*100)
	var busiest []string
	for _, c := range l.Busiest {
		busiest = append(busiest, c.Address+" "+lang.perSecond(c.AdmittedPerSecond))
	}
	v.Busiest = strings.Join(busiest, lang.names)
	return v
}
