package period

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// contest is a ledger whose nodes report their callers' counts. Its amounts are whole units.
type contest struct {
	*Ledger
	now time.Time
}

func newContest(limit int64) *contest {
	c := &contest{Ledger: New(Params{Limit: limit * unit, Rule: minutes}, "test", quota.PeriodRecord{}, 0), now: minute}
	c.Open()
	c.Tick(c.now)
	return c
}

func callerUse(name string, rank int, asked, used int64) quota.CallerUse {
	return quota.CallerUse{Name: name, Rank: rank, Asks: true, Now: quota.Tally{Asked: asked * unit, Used: used * unit}}
}

// at moves to a second since the first minute began.
func (c *contest) at(second int) *contest {
	c.now = minute.Add(time.Duration(second) * time.Second)
	c.Tick(c.now)
	return c
}

// report sends a node's counts of this period. It adds those of the last period as the node has reported them.
func (c *contest) report(node string, uses ...quota.CallerUse) quota.PeriodAnswer {
	for i, use := range uses {
		if known := c.callers.byName[use.Name]; known != nil {
			uses[i].Last = known.parts[reporter{node, 1, use.Rank}].Last
		}
	}
	a, _ := c.Report(c.now, node, 1, true, quota.PeriodReport{Series: 1, Number: c.period.Number, Callers: uses})
	return a
}

// spend books the callers' use as foreign use, so that the test needs no grants.
func (c *contest) spend(uses ...quota.CallerUse) quota.PeriodAnswer {
	c.period.Foreign = 0
	for _, use := range uses {
		c.period.Foreign += use.Now.Used
	}
	return c.report("n", uses...)
}

func (c *contest) keptFrom(name string) quota.Kept {
	k := c.kept(c.callers.byName[name])
	return quota.Kept{Expected: k.Expected / unit, Spread: k.Spread / unit}
}

func TestKeptUnits(t *testing.T) {
	type period = []quota.CallerUse
	service := func(rank int, asked, used int64) quota.CallerUse { return callerUse("service", rank, asked, used) }
	job := func(asked, used int64) quota.CallerUse { return callerUse("job", 0, asked, used) }
	overload := period{service(1, 30, 30), job(200, 70)}
	for name, row := range map[string]struct {
		// Earlier periods are reported in their last seconds, and the last one in its middle.
		periods []period
		want    quota.Kept
	}{
		"a higher caller's demand, less what it has got": {[]period{{service(1, 30, 20), job(80, 80)}, {service(1, 10, 10), job(5, 5)}}, quota.Kept{Expected: 20}},
		"only its use, if the period had room":           {[]period{{service(1, 30, 20)}, {service(1, 10, 10), job(5, 5)}}, quota.Kept{Expected: 10}},
		"nothing for a lower caller":                     {[]period{{service(-1, 30, 30)}, {job(50, 50)}}, quota.Kept{}},
		"nothing for the period before the last":         {[]period{{service(1, 30, 30)}, {}, {job(50, 50)}}, quota.Kept{}},
		"at most nine tenths for one caller":             {[]period{{service(1, 500, 100)}, {job(1, 1)}}, quota.Kept{Expected: 90}},
		"an equal caller with less use":                  {[]period{{service(0, 30, 30)}, {service(0, 30, 30)}, {job(40, 40)}}, quota.Kept{Expected: 30}},
		"nothing for an equal caller with more use":      {[]period{{service(0, 30, 30)}, {service(0, 30, 30)}, {job(29, 29)}}, quota.Kept{}},
		"an equal caller gets no more than the job":      {[]period{{service(0, 90, 10), job(90, 90)}, {job(40, 40)}}, quota.Kept{Expected: 40}},
		"nothing for an equal caller that takes turns":   {[]period{{service(0, 30, 30)}, {job(60, 60)}}, quota.Kept{}},
		"a new equal caller that asks again":             {[]period{{service(0, 30, 30)}, {service(0, 1, 1), job(60, 60)}}, quota.Kept{Expected: 29}},
		"no spread after one harmless overload":          {[]period{overload, {job(40, 40)}}, quota.Kept{Expected: 30}},
		"spread after two overloads":                     {[]period{overload, overload, {job(40, 40)}}, quota.Kept{Expected: 30, Spread: 20}},
		"spread after one that has hurt the service":     {[]period{{service(1, 30, 10), job(200, 90)}, {job(40, 40)}}, quota.Kept{Expected: 30, Spread: 20}},
		"no spread without a caller before the job":      {[]period{{service(-1, 9, 0), job(200, 100)}, {job(200, 100)}, {job(100, 100)}}, quota.Kept{}},
		"nothing for the job's former rank":              {[]period{{callerUse("job", 1, 80, 80)}, {job(20, 20)}}, quota.Kept{}},
		"nothing for another caller's former rank":       {[]period{{service(1, 30, 30)}, {service(-1, 1, 1), job(20, 20)}}, quota.Kept{}},
	} {
		c := newContest(100)
		for i, uses := range row.periods {
			second := 60*i + 55
			if i == len(row.periods)-1 {
				second = 60*i + 30
			}
			c.at(second).spend(slices.Clone(uses)...)
		}
		if got := c.keptFrom("job"); got != row.want {
			t.Errorf("%s: %+v is kept, want %+v", name, got, row.want)
		}
	}
}

// The period leaves 30 units. The service's refusals count as demand unless its request would have fitted.
func TestPeriodIsUnderusedOnlyWithRoomForItsLargestRequest(t *testing.T) {
	for cost, want := range map[int64]int64{1: 20, 20: 20, 29: 20, 31: 60} {
		c := newContest(100)
		c.at(10).Report(c.now, "b", 1, true, quota.PeriodReport{Series: 1, Number: c.period.Number, Waits: []int64{cost * unit}})
		c.at(55).spend(callerUse("service", 1, 60, 20), callerUse("job", 0, 50, 50))
		c.at(90).spend(callerUse("job", 0, 1, 1))
		if got := c.keptFrom("job").Expected; got != want {
			t.Errorf("after a request for %d units, %d are kept, want %d", cost, got, want)
		}
	}
}

func TestCountsAreSummedOverNodes(t *testing.T) {
	c := newContest(100)
	c.report("a", callerUse("service", 1, 10, 10))
	c.report("a", callerUse("service", 1, 12, 12)) // A total replaces the earlier one.
	first := c.period.Number
	c.at(61).report("a", callerUse("job", 0, 1, 1))
	// Node b has not heard of the reset yet.
	c.Report(c.now, "b", 1, true, quota.PeriodReport{Series: 1, Number: first, Callers: []quota.CallerUse{callerUse("service", 1, 8, 8)}})
	if got := c.keptFrom("job").Expected; got != 20 {
		t.Errorf("%d units are kept, want 20", got)
	}
}

func TestNewLeaderLearnsTheLastPeriodFromNodes(t *testing.T) {
	c, service := newContest(100), callerUse("service", 1, 5, 5)
	service.Last = quota.Tally{Asked: 30 * unit, Used: 30 * unit}
	a := c.at(10).spend(service, callerUse("job", 0, 70, 70))
	want := []quota.CallerCeiling{{Name: "job", Granted: 70 * unit, Expected: 25 * unit}}
	if !a.Competition.ListsCallers() || !slices.Equal(a.Competition.Ceilings, want) {
		t.Errorf("the response has %+v, want %+v", a.Competition, want)
	}
}

func TestKeptUnitsAreReleasedEvenly(t *testing.T) {
	c := newContest(100)
	c.spend(callerUse("service", 1, 30, 30))
	for _, row := range []struct {
		second int
		room   int64
	}{{61, 0}, {102, 0}, {108, 10}, {114, 20}} {
		c.at(row.second).spend(callerUse("job", 0, 70, 70))
		job := c.callers.byName["job"]
		if !c.hasRoom(job, row.room*unit) || c.hasRoom(job, (row.room+1)*unit) {
			t.Errorf("at second %d the job's room is not %d", row.second, row.room)
		}
	}
}

func TestGreedyCallersHaveAskedForMoreThanTheirPart(t *testing.T) {
	c := newContest(100)
	uses := []quota.CallerUse{callerUse("high", 1, 40, 0), callerUse("small", 0, 25, 0), callerUse("large", 0, 36, 0), callerUse("low", -1, 1, 0)}
	want := []quota.Caller{uses[2].Caller, uses[3].Caller}
	if got := c.at(59).report("n", uses...).Competition.Greedy; !slices.Equal(got, want) {
		t.Errorf("%v are greedy, want %v", got, want)
	}
}

func TestIdleCallersAreForgotten(t *testing.T) {
	c := newContest(100)
	c.report("n", callerUse("once", 1, 1, 1))
	for minutes := 1; minutes <= 62; minutes++ {
		a := c.at(60*minutes).report("n", callerUse("job", 0, 1, 1))
		if competes := a.Competition != nil; competes != (minutes <= 61) {
			t.Fatalf("after %d minutes the callers compete: %v", minutes, competes)
		}
	}
	if len(c.callers.all) != 1 || len(c.callers.byName) != 1 || len(c.callers.all[0].parts) != 1 {
		t.Errorf("the ledger keeps %+v", c.callers)
	}
}

func TestNumberOfCompetitorsIsBounded(t *testing.T) {
	c, uses := newContest(100), make([]quota.CallerUse, quota.MaxFlows+5)
	for i := range uses {
		uses[i] = quota.CallerUse{Name: fmt.Sprint(i), Now: quota.Tally{Asked: quota.Forever, Used: -1}}
	}
	c.report("n", uses...)
	if len(c.callers.all) != quota.MaxFlows {
		t.Errorf("%d callers are kept", len(c.callers.all))
	}
}

func TestPrioritiesCostNothingWithoutCallers(t *testing.T) {
	c := newContest(100)
	r := quota.PeriodReport{Series: 1, Number: c.period.Number, Waits: []int64{unit}}
	c.Report(c.now, "n", 1, true, r)
	a := c.accounts["n"]
	allocations := testing.AllocsPerRun(10, func() {
		c.callers.report(c.now, a, r.Number, r)
		c.callers.recount(c.waiting)
		if !c.mayStock(a, unit) || !c.hasRoomBesideStock(nil, unit) || c.competition(a) != nil {
			t.Error("a request is held back")
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

// BenchmarkCompetingCallers measures a report in the worst case: all callers are listed and held back, the most
// requests wait, and a count has changed. With unequal use, no two callers share a cached sum.
func BenchmarkCompetingCallers(b *testing.B) {
	for _, callers := range []int{10, 100, 300, 1000} {
		for _, step := range []int64{0, 1} {
			b.Run(fmt.Sprintf("%d/unequal=%v", callers, step > 0), func(b *testing.B) {
				c := newContest(int64(10 * callers))
				service := callerUse("service", 1, 0, 0)
				service.Last.Asked = c.params.Limit
				r := quota.PeriodReport{Series: 1, Number: c.period.Number, Callers: []quota.CallerUse{service}}
				for i := range callers {
					use := callerUse(fmt.Sprint("caller-", i), 0, 9, 5)
					use.Now.Used += int64(i) * step
					r.Callers = append(r.Callers, use)
					if i < quota.MaxWaits {
						r.Waits, r.Waiters = append(r.Waits, unit), append(r.Waiters, use.Name)
					}
				}
				c.period.Foreign = c.params.Limit / 2
				for b.Loop() {
					r.Callers[1].Now.Asked++
					if a, _ := c.Report(c.now, "n", 1, true, r); len(a.Competition.Ceilings) != callers {
						b.Fatalf("%d ceilings", len(a.Competition.Ceilings))
					}
				}
			})
		}
	}
}
