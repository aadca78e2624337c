package admission

import (
	"cmp"
	"slices"

	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/selection"
)

// servingBonus keeps pick: most_left from changing the upstream of a chain for less than a hundredth of a quota.
const servingBonus = fullWindow / 100

// UpstreamOrder sorts the names of the servers as Pick would choose their accounts, apart from short windows and
// breakers. Those without a usable account come last. configured has the names in the order of Servers.
func (p *Provider) UpstreamOrder(now int64, configured []string, serving string) []string {
	if !p.MostLeft && p.Accounts[0].periodsLeft(now) > 0 {
		return configured
	}
	rank := map[string]int64{}
	for i, a := range p.Accounts {
		left := a.periodsLeft(now)
		switch {
		case left == 0:
		case !p.MostLeft:
			left = int64(len(p.Accounts) - i)
		case a.Server.Name == serving:
			left += servingBonus
		}
		rank[a.Server.Name] = max(rank[a.Server.Name], left)
	}
	return slices.SortedStableFunc(slices.Values(configured), func(a, b string) int { return cmp.Compare(rank[b], rank[a]) })
}

// periodsLeft is leastLeft of the periods, or 0 if the account is paused or has no usable key.
func (a *Account) periodsLeft(now int64) int64 {
	if a.IsPaused(now) || a.key(now, nil) == nil {
		return 0
	}
	return max(a.leastLeft(now, true), 0)
}

// AccountsBeside are the accounts at all other servers.
func (p *Provider) AccountsBeside(s *upstream.Server) selection.Set {
	return p.AccountsWhere(func(a *Account) bool { return a.Server != s })
}

// IsReport reports whether the node asks one particular upstream about its chain.
func (t *Ticket) IsReport() bool { return t.IsPoll && t.IsPinned() }
