package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// minute is when one begins.
var minute = time.Unix(1_699_999_980, 0)

func ledger(found quota.PeriodRecord) *Ledger {
	l := New(Params{Limit: 1_000_000, Rule: minutes}, "test", found, 1)
	l.Open()
	return l
}

// Leaders' clocks differ, the store is lost, the calendar changes: a period begins once, and
// what was spent in it stays spent.
func TestPeriodsBeginOnce(t *testing.T) {
	n := minute.Unix()
	record := func(number, end int64) quota.PeriodRecord {
		return quota.PeriodRecord{Number: number, End: time.Unix(end, 0), Reserved: 900_000}
	}
	for _, row := range []struct {
		name   string
		found  quota.PeriodRecord
		told   quota.PeriodReport // by a node that obeys nobody
		at     int64              // seconds since then
		number int64              // since then
		end    int64
		used   int64
	}{
		{"nothing is known", quota.PeriodRecord{}, quota.PeriodReport{Series: 1}, 5, 0, 60, 0},
		{"it goes on", record(n, n+60), quota.PeriodReport{Series: 1}, 59, 0, 60, 900_000},
		{"it is over", record(n, n+60), quota.PeriodReport{Series: 1}, 60, 60, 120, 0},
		{"it has begun by a clock that is ahead", record(n+60, n+120), quota.PeriodReport{Series: 1}, 58, 60, 120, 900_000},
		{"by one that is far ahead", record(n+120, n+180), quota.PeriodReport{Series: 1}, 65, 120, 180, 900_000},
		{"a node knows a later one", record(n, n+60), quota.PeriodReport{Series: 1, Number: n + 60, Total: 1000}, 58, 60, 120, 1000},
		{"a node knows more", record(n, n+60), quota.PeriodReport{Series: 1, Number: n, Total: 950_000}, 5, 0, 60, 950_000},
		{"a node knows an earlier one, and the store nothing", quota.PeriodRecord{}, quota.PeriodReport{Series: 1, Number: n - 60, Total: 950_000}, 5, 0, 60, 0},
		{"another calendar ends it later", record(n-7, n+53), quota.PeriodReport{Series: 1}, 5, -7, 60, 900_000},
	} {
		l, now := ledger(row.found), minute.Add(time.Duration(row.at)*time.Second)
		l.Report(now, "a", 1, false, row.told)
		if s := l.Status(now); s.Number != n+row.number || s.End.Unix() != n+row.end || s.Used != row.used {
			t.Errorf("%s: period %d to %d, %d used; want %d to %d, %d", row.name, s.Number-n, s.End.Unix()-n, s.Used, row.number, row.end, row.used)
		}
	}
	// A leader whose clock was two minutes ahead has begun a period that was not due.
	l := ledger(record(n+180, n+61))
	if s := l.Status(minute.Add(61 * time.Second)); s.Number <= n+180 {
		t.Errorf("the number falls: %d", s.Number-n)
	}
}

// When everything stops at once, what was reserved and not spent is lost: a five-hundredth
// of the limit, or what the requests cost that waited just then.
func TestWaste(t *testing.T) {
	const limit, cost, ahead = 1_000_000, 10_000, 2000
	var record quota.PeriodRecord
	var seq uint64
	now, spent := minute, int64(0)
	for stop := range 6 {
		l := New(Params{Limit: limit, Rule: minutes}, string(rune('a'+stop)), record, seq)
		l.Open()
		n := &part{id: "a"}
		for range 12 {
			now = now.Add(time.Millisecond)
			n.waits = append(n.waits, cost)
			r := quota.PeriodReport{Series: uint64(stop + 1), Number: n.number, Received: n.received, Level: n.level, Waits: n.waits}
			l.Report(now, n.id, 0, true, r)
			r2, at, ok := l.Write(now)
			if !ok || at != seq {
				t.Fatalf("write at %d (%v), the store is at %d", at, ok, seq)
			}
			if most := max(cost, ahead); r2.Reserved-spent > int64(stop+1)*int64(most) {
				t.Fatalf("%d are reserved, %d were spent", r2.Reserved, spent)
			}
			record, seq = r2, seq+1
			l.Stored(now, record, seq)
			a, _ := l.Answer(now, n.id, 0)
			n.hear(now, heard{0, now, a})
			n.level, n.waits, spent = n.level-cost, nil, spent+cost
		}
	}
	if unspent := record.Reserved - spent; unspent > 6*ahead {
		t.Errorf("%d of %d are lost", unspent, limit)
	}
}

// Where nothing is spent, nothing is written; what others use, once a second.
func TestWritesWhenIdle(t *testing.T) {
	l, writes := ledger(quota.PeriodRecord{}), 0
	for i := range 10_000 {
		now := minute.Add(time.Duration(i) * time.Millisecond)
		if i >= 5000 {
			l.period.Foreign = int64(i) // by answers
		}
		l.Tick(now)
		if r, seq, ok := l.Write(now); ok {
			writes++
			l.Stored(now, r, seq+1)
		}
	}
	if writes < 5 || writes > 7 {
		t.Errorf("%d writes in 10 s", writes)
	}
}
