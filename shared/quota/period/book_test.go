package period

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// layout makes a document of words such as "p/main=X,Y": provider, account and key variables.
// "p/@s=X" uses the shared account s, and "p/main=X:b" the plan b.
func layout(t *testing.T, words string) *config.Document {
	t.Helper()
	providers, shared := map[string]string{}, map[string]string{}
	for word := range strings.FieldsSeq(words) {
		word, plan, _ := strings.Cut(word, ":")
		name, keys, _ := strings.Cut(word, "=")
		provider, label, _ := strings.Cut(name, "/")
		account := "{plan: " + cmp.Or(plan, "a") + ", keys: [{value_env: " + strings.ReplaceAll(keys, ",", "}, {value_env: ") + "}]}"
		if use, ok := strings.CutPrefix(label, "@"); ok {
			shared[use], label, account = use+": "+account, use, "{use: "+use+"}"
		}
		providers[provider] += label + ": " + account + ", "
	}
	text := "plans: {a: {windows: {month: {limit: 1000, per: month}}}, b: {windows: {budget: {limit: 1000, per: month}}}, c: {windows: {day: {limit: 1000, per: day}}}}\n" +
		"accounts: {" + strings.Join(slices.Collect(maps.Values(shared)), ", ") + "}\nproviders:\n"
	for name, accounts := range providers {
		text += "  " + name + `: {upstream: "http://127.0.0.1:1", auth: {type: header, header: x-key}, accounts: {` + accounts + "}}\n"
	}
	doc, _, err := config.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

// shelf is a book with its store.
type shelf struct {
	*Book
	now   time.Time
	store map[string]quota.PeriodRecord
}

func newShelf() *shelf {
	s := &shelf{Book: NewBook(""), now: time.Date(2026, 3, 9, 10, 0, 0, 0, time.UTC), store: map[string]quota.PeriodRecord{}}
	s.Open()
	return s
}

// write stores at most n records.
func (s *shelf) write(n int) {
	for _, name := range slices.Repeat(s.Names(), 3) {
		if n == 0 {
			return
		}
		if r, _, ok := s.Ledger(name).Write(s.now); ok {
			s.store[name], n = r, n-1
			s.Ledger(name).Stored(s.now, r, 0)
		}
	}
}

func (s *shelf) stop() {
	for _, name := range s.Names() {
		s.Ledger(name).Close()
	}
	s.write(-1)
}

func (s *shelf) start(doc *config.Document) {
	s.Book = NewBook(s.writer + "+")
	for name, r := range s.store {
		s.Restore(name, r, 0)
	}
	s.Open()
	s.Configure(s.now, doc)
}

// spend reports whether a request of that cost is served, by a node that leaves afterwards.
func (s *shelf) spend(window string, units int64) bool {
	l := s.Ledger(window)
	l.Report(s.now, "n", 1, true, quota.PeriodReport{Series: 1, Waits: []int64{units * unit}})
	s.write(-1)
	granted := l.accounts["n"].granted
	served := granted >= units*unit
	last := quota.PeriodReport{Series: 1, Number: l.period.Number, Received: granted, Returned: granted}
	if served {
		last.Returned -= units * unit
	}
	l.Leave(s.now, "n", 1, true, last)
	l.Forget("n")
	s.now = s.now.Add(noteEvery)
	s.write(-1)
	return served
}

// refill has an idle node report, for which the ledger keeps a reserve.
func (s *shelf) refill(window string) {
	s.Ledger(window).Report(s.now, "idle", 1, true, quota.PeriodReport{Series: 1})
	s.write(-1)
}

func (s *shelf) totals(doc *config.Document) (all []int64) {
	for _, w := range doc.Windows() {
		all = append(all, s.Ledger(w.Name).Status(s.now).Used/unit)
	}
	return all
}

// The windows of the first layout use 100, 200 and so on. A change takes effect while running,
// during a clean restart, or is interrupted by a crash after each of its writes.
func TestTotalsFollowAccounts(t *testing.T) {
	for _, row := range []struct {
		steps string
		want  []int64
		gaps  int
	}{
		{"p/a=X > p/main=X p/spare=Y", []int64{100, 0}, 0},
		{"p/a=X > q/b=X:b", []int64{100}, 0},
		{"p/a=X > p/b=X > p/c=X > p/a=X", []int64{100}, 0},
		{"p/a=X > p/a=Y", []int64{100}, 0},
		{"p/a=X > p/a=Y:b", []int64{100}, 0},
		{"p/a=X > p/b=X > p/b=X,Y > p/b=Y > q/c=Y", []int64{100}, 0},
		{"p/a=X p/b=Y > p/a=Y p/b=X", []int64{200, 100}, 0},
		{"p/a=X > p/a=Y p/old=X", []int64{0, 100}, 0},
		{"p/a=X p/b=Y > p/a=Y > p/a=Y p/c=X", []int64{200, 100}, 0},
		{"p/a=X q/a=X > p/@s=X q/@s=X", []int64{300}, 0},
		{"p/a=X q/a=X > p/@s=X q/a=X > p/@s=X q/@s=X", []int64{300}, 0},
		{"p/a=X q/a=X > p/a=X", []int64{100}, 0},
		{"p/a=X q/a=X > p/b=X q/b=X", []int64{100, 200}, 0},
		{"p/a=X q/a=Y > q/a=Y > q/a=Y r/b=X", []int64{200, 100}, 0},
		{"p/a=X > p/b=X > p/b=Y > p/a=X", []int64{100}, 0},
		{"p/a=X > p/b=X > p/b=Y > p/a=X p/b=Y", []int64{0, 100}, 1},
		{"p/a=X > p/b=Y", []int64{0}, 1},
		{"p/a=X > p/a=X:c", []int64{0}, 1},
		{"p/a=X,Y > p/a=X p/b=Y", []int64{100, 0}, 1},
	} {
		for mode := range 6 {
			s, steps, gaps := newShelf(), strings.Split(row.steps, ">"), 0
			doc := layout(t, steps[0])
			s.Configure(s.now, doc)
			for i, w := range doc.Windows() {
				s.spend(w.Name, int64(i+1)*100)
			}
			lost := int64(0)
			for _, step := range steps[1:] {
				doc = layout(t, step)
				gaps += len(s.Gaps(s.now, doc))
				if mode == 1 {
					s.stop()
					s.start(doc)
				}
				s.Configure(s.now, doc)
				if mode > 1 {
					s.write(mode - 2)
					s.start(doc)
					lost += 6 // 0.2 % of up to three names
				}
				s.write(-1)
			}
			got := s.totals(doc)
			for i, w := range doc.Windows() {
				if got[i] < row.want[i] || got[i] > row.want[i]+lost || gaps != row.gaps {
					t.Errorf("%s, mode %d: used %v with %d warnings, want %v with %d", row.steps, mode, got, gaps, row.want, row.gaps)
				}
				if !s.spend(w.Name, 1000-got[i]) || s.spend(w.Name, 1) {
					t.Errorf("%s, mode %d: %s does not serve exactly the rest", row.steps, mode, w.Name)
				}
			}
			s.now = s.now.AddDate(0, 1, 0)
			if got := s.totals(doc); slices.Max(got) != 0 || slices.Min(got) != 0 {
				t.Errorf("%s, mode %d: the next month begins with %v", row.steps, mode, got)
			}
		}
	}
}

func TestBothNamesShareOneLimit(t *testing.T) {
	s := newShelf()
	s.Configure(s.now, layout(t, "p/a=X"))
	s.spend("window/p/a/month", 900)
	s.Configure(s.now, layout(t, "p/b=X"))
	served := 0
	for i := range 200 {
		if s.spend([]string{"window/p/a/month", "window/p/b/month"}[i%2], 1) {
			served++
		} else if i < 100 {
			t.Fatalf("request %d is refused", i)
		}
	}
	if served != 100 {
		t.Errorf("%d of the last 100 units are served", served)
	}
}

func TestRestoredSpareIsNotClaimedTwice(t *testing.T) {
	const window = "window/p/a/month"
	s, doc := newShelf(), layout(t, "p/a=X")
	s.Configure(s.now, doc)
	s.spend(window, 998)
	s.refill(window) // reserves the rest
	s.stop()
	if s.store[window].Spare != 2*unit {
		t.Fatalf("%+v", s.store[window])
	}
	backup := maps.Clone(s.store)
	s.start(doc)
	if !s.spend(window, 2) {
		t.Fatal("the spare units are not served")
	}
	known := quota.PeriodReport{Series: 1, Number: s.store[window].Number, Total: s.store[window].Reserved}
	s.store = backup
	s.start(doc)
	s.Ledger(window).Repair(s.now, known)
	if s.spend(window, 1) {
		t.Error("the spare units are served again")
	}

	// Listing a node raises the total too, so the claim of a listed node is checked by itself.
	n := &part{id: "a"}
	m := &model{now: minute, params: Params{Limit: 20 * unit, Rule: hours}, spent: map[int64]int64{}, nodes: []*part{n}}
	m.lead(0)
	m.request(n, 10*unit)
	m.settle(0, n)
	m.refund(n, 16)
	m.settle(0, n)
	before := m.record
	m.request(n, unit)
	m.settle(0, n)
	if m.sum() != unit || m.record.Spare >= before.Spare || m.record.Reserved <= before.Reserved {
		t.Errorf("want a claim that raises the total: %+v, then %+v", before, m.record)
	}
}

// The provider's figure may lag, or be about its own larger quota.
func TestCountersNeverRefill(t *testing.T) {
	b := newBench(t)
	b.spend(100)
	b.after(2 * late)
	b.told(0, 0, 0)
	b.want("our own count", 100, 0)
	b.l.SetUsed(b.now, 400*unit)
	b.after(time.Second)
	b.told(500, 0, 0)
	b.after(time.Second)
	b.told(0, 0, 0)
	b.want("an operator's figure", 400, 300)
	b.l.SetUsed(b.now, 40*unit)
	b.want("lowered by an operator", 40, -60)
}

func TestCrashAfterRenamesLosesOneReserve(t *testing.T) {
	s := newShelf()
	var doc *config.Document
	for _, words := range []string{"p/a=X", "p/b=X", "p/c=X", "p/d=X"} {
		doc = layout(t, words)
		s.Configure(s.now, doc)
		s.refill(doc.Windows()[0].Name)
	}
	if !s.spend("window/p/a/month", 1) {
		t.Error("a node that still runs the first name is not served")
	}
	s.start(doc)
	got := s.Ledger(doc.Windows()[0].Name).Status(s.now)
	if got.Used/unit != 1 || got.Unspent/unit != stockRequests {
		t.Errorf("want 1 unit used, and one reserve that waits for its node: %+v", got)
	}
}

func TestRollbackAfterRenameCountsOnce(t *testing.T) {
	s, doc := newShelf(), layout(t, "p/b=X")
	s.Configure(s.now, layout(t, "p/a=X"))
	s.spend("window/p/a/month", 30)
	s.Configure(s.now, doc)
	s.spend("window/p/b/month", 10)
	s.stop()
	r := s.store["window/p/b/month"]
	s.store["window/p/b/month"] = quota.PeriodRecord{Number: r.Number, End: r.End, Reserved: r.Reserved, Foreign: r.Foreign} // as a release rewrites it
	s.start(doc)
	if s.totals(doc)[0] != 40+r.Spare/unit {
		t.Errorf("used %v, want 40 and the %d spare units", s.totals(doc), r.Spare/unit)
	}
}

func TestCreditIsReturnedOnce(t *testing.T) {
	const window = "window/p/a/month"
	for _, landed := range []bool{false, true} {
		s := newShelf()
		s.Configure(s.now, layout(t, "p/a=X"))
		s.spend(window, 30)
		s.refill(window)
		l, history := s.Ledger(window), []quota.PeriodRecord{s.store[window]}
		l.Close()
		if r, _, _ := l.Write(s.now); landed { // but is never confirmed
			history = append(history, r)
		}
		credit := Credit{Writer: history[0].Writer, Number: history[0].Number, Committed: 30 * unit} // as 0.5.0 wrote it
		for range 2 {
			if r, ok := credit.Apply(history); ok {
				history = append(history, r)
			}
		}
		if r := history[len(history)-1]; r.Reserved-r.Spare != 30*unit {
			t.Errorf("the last write landed: %t; %+v", landed, r)
		}
	}
}
