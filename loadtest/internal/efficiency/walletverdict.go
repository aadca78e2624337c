package efficiency

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/market"
)

// idealCredits is the bill of one cache that starts empty, keeps each item for its lifetime, and
// fills every request that it has to send with the most recently wanted ids.
func idealCredits(plan market.Plan, requests []walletRequest) (credits int) {
	type item struct{ group, id string }
	expires := map[item]time.Duration{}
	recent := map[string][]string{} // by group, the latest first
	for _, r := range requests {
		q, _ := market.Parse(r.target)
		others := slices.DeleteFunc(recent[q.Group], func(id string) bool { return slices.Contains(q.IDs, id) })
		wanted := slices.Concat(q.IDs, others)
		recent[q.Group] = wanted[:min(len(wanted), market.MaxIDs)]
		if !slices.ContainsFunc(q.IDs, func(id string) bool { return expires[item{q.Group, id}] <= r.at }) {
			continue
		}
		credits++
		for _, id := range recent[q.Group] {
			expires[item{q.Group, id}] = r.at + plan.Lifetime(q)
		}
	}
	return credits
}

// ageRounding allows for Age and last_updated_at, which both have whole seconds.
const ageRounding = 2 * time.Second

// checkItems demands exactly the requested items, each with the provider's bytes and within its lifetime.
func checkItems(plan market.Plan, target string, sent time.Time, body []byte) error {
	var got map[string]json.RawMessage
	if err := json.Unmarshal(body, &got); err != nil {
		return fmt.Errorf("%s: %w", target, err)
	}
	q, _ := market.Parse(target)
	var age time.Duration
	want := q.Items(func(id string) int64 {
		var item struct {
			ReadAt int64 `json:"last_updated_at"`
		}
		_ = json.Unmarshal(got[id], &item) // A missing or malformed item fails the comparison.
		age = max(age, sent.Sub(time.Unix(item.ReadAt, 0)))
		return item.ReadAt
	})
	if !maps.EqualFunc(got, want, func(a, b json.RawMessage) bool { return bytes.Equal(a, b) }) {
		return fmt.Errorf("%s: wrong items in %.200q", target, body)
	}
	if age > plan.Lifetime(q)+ageRounding {
		return fmt.Errorf("%s: an item is %v old", target, age)
	}
	return nil
}
