// Package calendar says when the periods of a quota begin and end: months that begin
// on the 15th, days that begin at a zone's midnight, hours. It is pure: the time is an
// argument.
//
// A rule names clock readings, and a boundary is the first instant at which the clocks
// of the zone show such a reading or a later one. So a reading that exists twice, when
// clocks are put back, is a boundary once, the first time; and one that does not
// exist, when they are put forward, means the next instant. If two boundaries are the
// same instant by that, they are one.
package calendar

import "time"

// Rule says when periods begin. Rules with the same fields are equal, as far as their
// zones are the same pointer.
type Rule struct {
	// Length of a period, in whole seconds; 0 is a month.
	//   - Whole days (a multiple of 24 h) begin at the clock reading At, and are as
	//     long as the zone's days are.
	//   - A part of a day by which 24 h can be divided is counted from At on, each day
	//     anew. On the days with a changed clock, there are more or fewer of them, and
	//     the last one is longer or shorter if that does not come out even.
	//   - Any other length is counted without end, from At on Monday, 5 January 1970.
	Length time.Duration
	// Day of a month, 1..31: the last one in months that are shorter. With a Length of
	// 7 days it is the day of the week, 1 = Monday to 7. Otherwise it says nothing.
	Day int
	// At is the clock reading at which a period begins, 0 up to 24 h.
	At time.Duration
	// Zone is the one whose clocks count; nil is UTC.
	Zone *time.Location
}

// Period is one of them: from Begin on, up to End and without it.
type Period struct {
	// Number is higher for each later period, also of another rule: Begin in Unix
	// seconds. The next period's number is End in Unix seconds.
	Number     int64
	Begin, End time.Time // in UTC
}

const (
	secondsOfDay = 24 * 60 * 60
	monday       = 4 // 5 January 1970, in days since the 1st
)

// Period is the one that contains now, of the years 1970 to 9999.
func (r Rule) Period(now time.Time) Period {
	var begin, end int64
	switch at := now.Unix(); {
	case r.Length == 0:
		begin, end = around(at, r.month(now), r.monthBegin)
	case r.Length%(24*time.Hour) == 0:
		begin, end = around(at, r.days(now), r.daysBegin)
	case 24*time.Hour%r.Length == 0:
		begin, end = r.partOfDay(at, now)
	default:
		length := int64(r.Length / time.Second)
		first := r.instant(monday * secondsOfDay)
		n := floorDiv(at-first, length)
		begin, end = first+n*length, first+(n+1)*length
	}
	return Period{begin, time.Unix(begin, 0).UTC(), time.Unix(end, 0).UTC()}
}

// around is the period of a sequence of boundaries that contains at: n is near its
// place in the sequence, boundary never falls with n.
func around(at int64, n int64, boundary func(int64) int64) (begin, end int64) {
	for boundary(n) > at {
		n--
	}
	for end = boundary(n + 1); end <= at; end = boundary(n + 1) {
		n++
	}
	return boundary(n), end
}

// month is the number of now's month, counted from year 0.
func (r Rule) month(now time.Time) int64 {
	year, month, _ := now.In(r.zone()).Date()
	return int64(year)*12 + int64(month) - 1
}

func (r Rule) monthBegin(n int64) int64 {
	year, month := int(floorDiv(n, 12)), time.Month(n-floorDiv(n, 12)*12+1)
	last := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
	return r.instant(time.Date(year, month, min(max(r.Day, 1), last), 0, 0, 0, 0, time.UTC).Unix())
}

// days is the number of now's period of so many days, counted from 5 January 1970.
func (r Rule) days(now time.Time) int64 {
	return floorDiv(r.date(now)-r.firstDay(), int64(r.Length/(24*time.Hour)))
}

func (r Rule) daysBegin(n int64) int64 {
	return r.instant((r.firstDay() + n*int64(r.Length/(24*time.Hour))) * secondsOfDay)
}

func (r Rule) firstDay() int64 {
	if r.Length == 7*24*time.Hour && r.Day > 1 {
		return monday + int64(r.Day) - 1
	}
	return monday
}

// partOfDay divides the day that contains at.
func (r Rule) partOfDay(at int64, now time.Time) (begin, end int64) {
	day := r
	day.Length = 24 * time.Hour
	begin, end = around(at, day.days(now), day.daysBegin)
	length := int64(r.Length / time.Second)
	// The nearest number of parts. A half does not count: better one that is too long
	// than one more.
	parts := max(1, (2*(end-begin)+length-1)/(2*length))
	n := min((at-begin)/length, parts-1)
	if n < parts-1 {
		end = begin + (n+1)*length
	}
	return begin + n*length, end
}

func (r Rule) zone() *time.Location {
	if r.Zone == nil {
		return time.UTC
	}
	return r.Zone
}

// date is the day of the zone's calendar, counted from 1 January 1970.
func (r Rule) date(now time.Time) int64 {
	_, offset := now.In(r.zone()).Zone()
	return floorDiv(now.Unix()+int64(offset), secondsOfDay)
}

// instant is when the zone's clocks first show the reading At of a day, or a later one.
// Both are in seconds since 1970, midnight as the clocks would count it.
func (r Rule) instant(midnight int64) int64 {
	reading := midnight + int64(r.At/time.Second)
	// No zone is 24 hours from UTC: a day before, the reading is still to come.
	for from := time.Unix(reading-secondsOfDay, 0).In(r.zone()); ; {
		_, offset := from.Zone()
		at := max(reading-int64(offset), from.Unix())
		_, change := from.ZoneBounds()
		if !change.IsZero() && !change.After(from) {
			// Package time has 365 days in each year after 2037: on the last day of a leap
			// year, the change is one that has been.
			change = from.Add(24 * time.Hour)
		}
		if change.IsZero() || at < change.Unix() {
			return at
		}
		from = change
	}
}

func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}
