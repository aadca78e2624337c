package leader

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// TooFewSlots is the kind of advice about a limit that is too small to give every node a standby share,
// the part that it uses without a controller.
const TooFewSlots = "too_few_slots"

// slotAdvice has one entry for each such limit.
func (l *Leader) slotAdvice(now time.Time) (all []status.Problem) {
	var serving []string
	for _, m := range l.members.List() {
		if m.State == status.Live {
			serving = append(serving, m.ID)
		}
	}
	if l.doc == nil || len(serving) < 2 {
		return nil
	}
	slices.Sort(serving)
	subjects := limitSubjects(l.doc)
	for _, name := range slices.Sorted(maps.Keys(subjects)) {
		lacking := l.nodesWithoutStandby(now, name)
		nodes := slices.DeleteFunc(slices.Clone(serving), func(id string) bool { return !slices.Contains(lacking, id) })
		if len(nodes) == 0 {
			continue
		}
		advice := status.NewAdvice(TooFewSlots, subjects[name]...)
		advice.Nodes = nodes
		advice.Detail = fmt.Sprintf("(%d of %d nodes would refuse requests)", len(nodes), len(serving))
		all = append(all, advice)
	}
	return all
}

func (l *Leader) nodesWithoutStandby(now time.Time, name string) []string {
	if ledger := l.periods.book.Ledger(name); ledger != nil {
		return ledger.NodesWithoutStandby(l.wall(now))
	}
	if ledger := l.limits[name]; ledger != nil {
		return ledger.NodesWithoutStandby()
	}
	return nil
}

// limitSubjects maps the ledgers of rate limits and accounts to their names in the status. A window
// of a shared account has one name for each provider. Budgets are left out, because only the nodes
// that use a budget hold a share of it.
func limitSubjects(doc *config.Document) map[string][]string {
	subjects := map[string][]string{}
	if doc.RateLimit.Global != nil {
		subjects[config.GlobalLimit] = []string{"global"}
	}
	for _, provider := range slices.Sorted(maps.Keys(doc.Providers)) {
		if doc.RateLimit.PerProvider[provider] != nil {
			subjects[config.ProviderLimit(provider)] = []string{provider}
		}
		for _, account := range doc.ProviderAccounts(provider) {
			for _, w := range account.Windows {
				subjects[w.Name] = append(subjects[w.Name], provider+"/"+account.Label+"/"+w.Of)
			}
		}
	}
	return subjects
}
