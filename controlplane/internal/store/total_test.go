package store

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv/kvtest"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestForecastReadsEachDayOnce(t *testing.T) {
	s := newTestStore(t)
	for day := 1; day <= 31; day++ {
		date := fmt.Sprintf("2026-01-%02d", day)
		s.put(t, wire.DaysBucket, date, wire.EncodeAt(wire.DaysBucket, date, wire.Day{
			Head:    wire.Now(),
			Usage:   []wire.Usage{{Plan: "p", Charged: 3}},
			Callers: []wire.Usage{{Plan: "p", Caller: "web", Charged: 1}},
		}))
	}
	reads := 0
	s.buckets(wire.DaysBucket).(*kvtest.Memory).Fail = func(operation, key string) error {
		if operation == "get" && key != totalKey {
			reads++
		}
		return nil
	}
	doc := &config.Document{Plans: map[string]*config.Plan{"p": {Price: &config.Price{}}}}
	for _, step := range []struct {
		name                     string
		today, from, days, reads int
	}{
		{"the first query", 20, 20, 18, 18},
		{"the same day", 20, 20, 18, 0},
		{"a longer range", 20, 5, 4, 4},
		{"the next day", 21, 21, 19, 1},
		{"a clock that was set back", 10, 10, 8, 8},
	} {
		now := time.Date(2026, 1, step.today, 12, 0, 0, 0, time.UTC)
		if err := s.DropDays(t.Context(), now); err != nil {
			t.Fatal(err)
		}
		reads = 0
		from, until := usage.Query{From: fmt.Sprintf("2026-01-%02d", step.from), To: usage.Date(now), Now: now}.Earlier(doc)
		total, err := s.Total(t.Context(), usage.New(now, wire.Day{}, nil), from, until, now)
		charged := map[string]int{}
		for _, u := range append(total.Usage, total.Callers...) {
			charged[u.Caller] += int(u.Charged)
		}
		if err != nil || reads != step.reads || charged[""] != 3*step.days || charged["web"] != step.days || charged[config.Anonymous] != 2*step.days {
			t.Errorf("%s: %v after %d reads; %v", step.name, charged, reads, err)
		}
	}
}
