package statusview

import (
	"cmp"
	"slices"
	"strings"

	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/status"
)

// health says in a word or two whether a provider works. level is empty where the state
// of the breaker has a mark of its own.
func (lang *language) health(p *status.Provider) (level, text string) {
	switch {
	case p.State != "closed":
		return "", lang.say("breaker %s", lang.state(p.State))
	case p.HasNoServingAccount() && p.Accounts[0].Serves():
		return bad, lang.say("breaker %s", lang.state("open"))
	case p.HasNoServingAccount():
		return bad, lang.accountState(&p.Accounts[0])
	case p.Outcomes.MostlyUnserved() && cmp.Or(p.AttentionCause, p.UnresolvedCause) != "":
		return bad, lang.say("mostly not served")
	case p.StalePerSecond > 0 && p.Outcomes.Unserved() == 0:
		return warn, lang.say("stale responses")
	case p.UnresolvedCause != "":
		return bad, lang.say("last requests not served")
	case len(p.KeyRejectedOn) > 0 && p.KeyState() == status.KeyRejected:
		return bad, lang.say("key rejected on %s", lang.plural(len(p.KeyRejectedOn), "node"))
	case p.KeyState() == status.KeyRejected || p.KeyState() == status.KeyMissing || p.KeyState() == status.KeyNotPermitted:
		return bad, lang.say("no working key")
	case len(p.OpenOn) > 0:
		return warn, lang.say("breaker open on %s", lang.plural(len(p.OpenOn), "node"))
	case len(p.Unresponsive) > 0:
		return warn, lang.say("upstream not responding")
	case p.IsFailing():
		return warn, lang.say("failing")
	case p.AttentionCause != "":
		return warn, lang.say("partly not served")
	case p.MostlyWaits && !glance.QueueServesAll(p):
		return warn, lang.say("requests wait")
	case slices.ContainsFunc(p.Accounts, func(a status.Account) bool { return a.IsLow() }):
		return warn, lang.say("quota nearly spent")
	case p.KeyState() == status.KeyUntried:
		return ok, lang.state(status.KeyUntried)
	}
	return ok, lang.say("healthy")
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
