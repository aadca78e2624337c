package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// dayBench is one node with a day of 100 units, on a clock that the test sets.
type dayBench struct {
	t      *testing.T
	doc    *config.Document
	ledger *Ledger
	record quota.PeriodRecord
	seq    uint64
	now    time.Time
	node   quota.PeriodReport
}

func newDayBench(t *testing.T, now time.Time) *dayBench {
	t.Helper()
	doc, _, err := config.Parse([]byte("plans: {p: {windows: {day: {limit: 100, per: day}}}}\nproviders: {a: {upstream: 'http://127.0.0.1:1', plan: p}}"))
	if err != nil {
		t.Fatal(err)
	}
	b := &dayBench{t: t, doc: doc, now: now, node: quota.PeriodReport{Series: 1}}
	b.restart()
	return b
}

func (b *dayBench) restart() {
	name := b.doc.Windows()[0].Name
	book := NewBook(b.now.String())
	book.Restore(name, b.record, b.seq)
	book.Open()
	book.Configure(b.now, b.doc)
	b.ledger = book.Ledger(name)
	b.node.Earlier += b.node.Received - b.node.Returned
	b.node.Received, b.node.Returned = 0, 0
}

// spend sends requests of one unit, and returns how many are served.
func (b *dayBench) spend(requests int) (served int) {
	for range requests {
		b.now = b.now.Add(time.Millisecond)
		b.node.Waits = []int64{unit}
		response, _ := b.ledger.Report(b.now, "n", 1, true, b.node)
		b.write()
		if later, ok := b.ledger.Answer(b.now, "n", 1); ok {
			response = later
		}
		if response.Number > b.node.Number {
			b.node = quota.PeriodReport{Series: 1, Number: response.Number}
		}
		if response.Granted > b.node.Received {
			b.node.Returned += response.Granted - b.node.Received - unit
			b.node.Received = response.Granted
			served++
		}
	}
	b.node.Waits = nil
	b.ledger.Report(b.now, "n", 1, true, b.node)
	b.write()
	return served
}

func (b *dayBench) write() {
	if record, _, ok := b.ledger.Write(b.now); ok {
		b.record = record
		b.seq++
		b.ledger.Stored(b.now, b.record, b.seq)
	}
}

func TestACorrectedClockDoesNotRefillThePeriod(t *testing.T) {
	midnight := time.Date(2027, 3, 10, 0, 0, 0, 0, time.UTC)
	type step struct {
		at             time.Duration // from midnight
		requests, want int
	}
	const h, s = time.Hour, time.Second
	for name, steps := range map[string][]step{
		"a jump over the end":      {{-5 * h, 60, 60}, {h, 0, 0}, {-4 * h, 100, 40}, {s, 200, 100}, {24 * h, 200, 100}},
		"with requests meanwhile":  {{-5 * h, 60, 60}, {h, 30, 30}, {-4 * h, 100, 10}, {s, 200, 100}},
		"by a year":                {{-5 * h, 60, 60}, {9000 * h, 10, 10}, {-4 * h, 100, 30}, {s, 200, 100}, {24 * h, 200, 100}},
		"twice":                    {{-5 * h, 60, 60}, {h, 10, 10}, {-4 * h, 10, 10}, {2 * h, 5, 5}, {-3 * h, 100, 15}, {s, 200, 100}},
		"a wrong step back":        {{-2 * s, 60, 60}, {s, 70, 70}, {-4 * h, 0, 0}, {h, 100, 30}, {24 * h, 200, 100}},
		"a date long ago":          {{-5 * h, 60, 60}, {-9000 * h, 10, 10}, {-4 * h, 100, 30}, {s, 200, 100}, {24 * h, 200, 100}},
		"two dates long ago":       {{-5 * h, 60, 60}, {-9000 * h, 5, 5}, {-700 * h, 5, 5}, {-4 * h, 100, 30}, {s, 200, 100}, {24 * h, 200, 100}},
		"long ago, and yesterday":  {{-5 * h, 60, 60}, {-9000 * h, 0, 0}, {-30 * h, 5, 5}, {-4 * h, 100, 35}, {s, 200, 100}},
		"long ago, and then ahead": {{-5 * h, 60, 60}, {-9000 * h, 0, 0}, {30 * h, 10, 10}, {-4 * h, 100, 30}, {s, 200, 100}},
		"a leader that lags a bit": {{-2 * s, 100, 100}, {s, 10, 10}, {-s, 200, 90}, {2 * s, 10, 0}},
	} {
		for _, restarts := range []bool{false, true} {
			b := newDayBench(t, midnight.Add(steps[0].at))
			for i, x := range steps {
				b.now = midnight.Add(x.at)
				if got := b.spend(x.requests); got != x.want {
					t.Errorf("%s (restarts: %v), step %d: %d served, want %d", name, restarts, i, got, x.want)
				}
				if status := b.ledger.Status(b.now); status.Foreign != 0 || (x.at < -h && x.at > -24*h && !status.End.Equal(midnight)) {
					t.Errorf("%s (restarts: %v), step %d: %+v", name, restarts, i, status)
				}
				if restarts && x.requests > 0 {
					b.restart()
					b.spend(0)
				}
			}
		}
	}
}

func TestAFirstStartWithAFutureDateDoesNotProlongThePeriod(t *testing.T) {
	midnight := time.Date(2027, 3, 10, 0, 0, 0, 0, time.UTC)
	for _, ahead := range []time.Duration{25 * time.Hour, 49 * time.Hour, 73 * time.Hour} {
		b := newDayBench(t, midnight.Add(ahead))
		b.spend(10)
		for day, want := range []int{90, 100, 100, 100, 100, 100} {
			b.now = midnight.Add(time.Duration(24*day-4) * time.Hour)
			b.restart()
			b.spend(0)
			if got := b.spend(200); got != want {
				t.Errorf("%v ahead, day %d: %d served, want %d", ahead, day, got, want)
			}
		}
	}
}

func TestADateLongAgoKeepsTheTotalOfAFormerName(t *testing.T) {
	now := time.Date(2027, 3, 10, 12, 0, 0, 0, time.UTC)
	b := newDayBench(t, now)
	b.spend(60)
	records := map[string]quota.PeriodRecord{b.doc.Windows()[0].Name: b.record}
	renamed, _, err := config.Parse([]byte("plans: {p: {windows: {day: {limit: 100, per: day}}}}\nproviders: {b: {upstream: 'http://127.0.0.1:1', plan: p}}"))
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []time.Time{now.Add(time.Minute), now.AddDate(-1, 0, 0), now.Add(time.Hour)} {
		book := NewBook(at.String())
		for name, record := range records {
			book.Restore(name, record, 1)
		}
		book.Open()
		book.Configure(at, renamed)
		if status := book.Ledger(renamed.Windows()[0].Name).Status(at); status.Used+status.Unaccounted < 60*unit {
			t.Errorf("at %v: %+v, want 60 units used", at, status)
		}
		for _, name := range book.Names() {
			l := book.Ledger(name)
			l.Tick(at)
			record, _, due := l.Write(at)
			if due {
				l.Stored(at, record, 2)
				records[name] = record
			}
			record = records[name]
			record.End = l.period.End // Any write stores this.
			records[name] = record
		}
	}
}
