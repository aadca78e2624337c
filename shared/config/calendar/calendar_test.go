package calendar

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

const (
	hour = time.Hour
	day  = 24 * hour
	week = 7 * day
)

// TestPeriod compares with a table whose rows of whole days were made by another
// program, which looked at the zones' clocks minute by minute. Times are in UTC.
func TestPeriod(t *testing.T) {
	for _, row := range []struct {
		length          time.Duration
		day             int
		at, zone        string
		now, begin, end string
	}{
		// months: any day, also one that a month does not have
		{0, 1, "00:00", "UTC", "2026-06-15 12:00", "2026-06-01 00:00", "2026-07-01 00:00"},
		{0, 1, "00:00", "UTC", "2026-06-30 23:59", "2026-06-01 00:00", "2026-07-01 00:00"},
		{0, 1, "00:00", "UTC", "2026-07-01 00:00", "2026-07-01 00:00", "2026-08-01 00:00"},
		{0, 15, "00:00", "UTC", "2026-06-14 23:59", "2026-05-15 00:00", "2026-06-15 00:00"},
		{0, 15, "00:00", "UTC", "2026-06-15 00:00", "2026-06-15 00:00", "2026-07-15 00:00"},
		{0, 15, "06:30", "UTC", "2026-06-15 06:29", "2026-05-15 06:30", "2026-06-15 06:30"},
		{0, 15, "06:30", "UTC", "2026-06-15 06:30", "2026-06-15 06:30", "2026-07-15 06:30"},
		{0, 15, "00:00", "UTC", "2026-12-31 23:59", "2026-12-15 00:00", "2027-01-15 00:00"},
		{0, 15, "00:00", "UTC", "2027-01-01 00:00", "2026-12-15 00:00", "2027-01-15 00:00"},
		{0, 31, "00:00", "UTC", "2026-02-27 23:59", "2026-01-31 00:00", "2026-02-28 00:00"},
		{0, 31, "00:00", "UTC", "2026-02-28 00:00", "2026-02-28 00:00", "2026-03-31 00:00"},
		{0, 31, "00:00", "UTC", "2028-02-28 23:59", "2028-01-31 00:00", "2028-02-29 00:00"},
		{0, 31, "00:00", "UTC", "2028-02-29 12:00", "2028-02-29 00:00", "2028-03-31 00:00"},
		{0, 31, "00:00", "UTC", "2026-04-30 00:00", "2026-04-30 00:00", "2026-05-31 00:00"},
		{0, 30, "00:00", "UTC", "2026-03-01 00:00", "2026-02-28 00:00", "2026-03-30 00:00"},
		{0, 29, "00:00", "UTC", "2026-02-28 00:00", "2026-02-28 00:00", "2026-03-29 00:00"},
		{0, 29, "00:00", "UTC", "2028-02-29 00:00", "2028-02-29 00:00", "2028-03-29 00:00"},
		{0, 29, "00:00", "UTC", "2100-02-28 00:00", "2100-02-28 00:00", "2100-03-29 00:00"},
		{0, 31, "23:59", "UTC", "2026-01-31 23:58", "2025-12-31 23:59", "2026-01-31 23:59"},
		// months in zones
		{0, 1, "00:00", "Europe/Berlin", "2026-06-30 21:59", "2026-05-31 22:00", "2026-06-30 22:00"},
		{0, 1, "00:00", "Europe/Berlin", "2026-06-30 22:00", "2026-06-30 22:00", "2026-07-31 22:00"},
		{0, 1, "00:00", "Europe/Berlin", "2026-12-31 23:30", "2026-12-31 23:00", "2027-01-31 23:00"},
		{0, 1, "00:00", "Asia/Kolkata", "2026-06-30 18:30", "2026-06-30 18:30", "2026-07-31 18:30"},
		{0, 31, "00:00", "Asia/Kathmandu", "2026-02-27 18:15", "2026-02-27 18:15", "2026-03-30 18:15"},
		{0, 15, "00:00", "America/New_York", "2026-03-15 03:59", "2026-02-15 05:00", "2026-03-15 04:00"},
		{0, 1, "00:00", "Pacific/Kiritimati", "2026-06-30 10:00", "2026-06-30 10:00", "2026-07-31 10:00"},
		{0, 1, "00:00", "Pacific/Pago_Pago", "2026-07-01 10:59", "2026-06-01 11:00", "2026-07-01 11:00"},
		// a reading that does not exist: the next instant
		{0, 29, "02:30", "Europe/Berlin", "2026-03-29 00:59", "2026-02-28 01:30", "2026-03-29 01:00"},
		{0, 29, "02:30", "Europe/Berlin", "2026-03-29 01:00", "2026-03-29 01:00", "2026-04-29 00:30"},
		{0, 4, "00:00", "America/Sao_Paulo", "2018-11-04 02:59", "2018-10-04 03:00", "2018-11-04 03:00"},
		{0, 4, "00:00", "America/Sao_Paulo", "2018-11-04 03:00", "2018-11-04 03:00", "2018-12-04 02:00"},
		// one that exists twice: the first time
		{0, 25, "02:30", "Europe/Berlin", "2026-10-25 00:29", "2026-09-25 00:30", "2026-10-25 00:30"},
		{0, 25, "02:30", "Europe/Berlin", "2026-10-25 00:30", "2026-10-25 00:30", "2026-11-25 01:30"},
		{0, 25, "02:30", "Europe/Berlin", "2026-10-25 01:30", "2026-10-25 00:30", "2026-11-25 01:30"},
		{0, 2, "00:00", "America/Havana", "2025-11-02 04:00", "2025-11-02 04:00", "2025-12-02 05:00"},
		{0, 2, "00:00", "America/Havana", "2025-11-02 05:00", "2025-11-02 04:00", "2025-12-02 05:00"},
		// days have 23, 24 or 25 hours
		{day, 0, "00:00", "UTC", "2026-06-15 12:00", "2026-06-15 00:00", "2026-06-16 00:00"},
		{day, 0, "00:00", "Europe/Berlin", "2026-03-29 12:00", "2026-03-28 23:00", "2026-03-29 22:00"},
		{day, 0, "00:00", "Europe/Berlin", "2026-10-25 12:00", "2026-10-24 22:00", "2026-10-25 23:00"},
		{day, 0, "06:00", "America/New_York", "2026-11-01 12:00", "2026-11-01 11:00", "2026-11-02 11:00"},
		{day, 0, "00:00", "Australia/Lord_Howe", "2026-04-04 20:00", "2026-04-04 13:00", "2026-04-05 13:30"},
		{day, 0, "00:00", "Africa/Cairo", "2026-04-23 22:00", "2026-04-23 22:00", "2026-04-24 21:00"},
		{day, 0, "00:00", "America/Havana", "2025-11-02 12:00", "2025-11-02 04:00", "2025-11-03 05:00"},
		{day, 0, "18:00", "UTC", "2026-06-15 17:59", "2026-06-14 18:00", "2026-06-15 18:00"},
		{day, 0, "09:00", "Asia/Tokyo", "2026-06-15 00:00", "2026-06-15 00:00", "2026-06-16 00:00"},
		// a day that a zone left out is no period
		{day, 0, "00:00", "Pacific/Apia", "2011-12-30 09:59", "2011-12-29 10:00", "2011-12-30 10:00"},
		{day, 0, "00:00", "Pacific/Apia", "2011-12-30 10:00", "2011-12-30 10:00", "2011-12-31 10:00"},
		{2 * day, 0, "00:00", "UTC", "2026-06-15 12:00", "2026-06-14 00:00", "2026-06-16 00:00"},
		// weeks
		{week, 0, "00:00", "UTC", "2026-06-15 00:00", "2026-06-15 00:00", "2026-06-22 00:00"},
		{week, 1, "00:00", "UTC", "2026-06-14 23:59", "2026-06-08 00:00", "2026-06-15 00:00"},
		{week, 7, "00:00", "UTC", "2026-06-14 00:00", "2026-06-14 00:00", "2026-06-21 00:00"},
		{week, 4, "12:00", "UTC", "2026-12-31 12:00", "2026-12-31 12:00", "2027-01-07 12:00"},
		{week, 1, "00:00", "Europe/Berlin", "2026-03-29 21:59", "2026-03-22 23:00", "2026-03-29 22:00"},
		{week, 1, "00:00", "Europe/Berlin", "2026-03-29 22:00", "2026-03-29 22:00", "2026-04-05 22:00"},
		{week, 7, "02:30", "America/New_York", "2026-03-08 06:59", "2026-03-01 07:30", "2026-03-08 07:00"},
		{week, 7, "02:30", "America/New_York", "2026-03-08 07:00", "2026-03-08 07:00", "2026-03-15 06:30"},
		// the last day of a leap year after 2037, for which package time has a rule of its own
		{day, 0, "00:00", "Europe/Berlin", "2040-12-31 12:00", "2040-12-30 23:00", "2040-12-31 23:00"},
		{day, 0, "00:00", "Europe/Berlin", "2041-01-01 12:00", "2040-12-31 23:00", "2041-01-01 23:00"},
		{day, 0, "00:00", "Australia/Lord_Howe", "2040-12-31 12:00", "2040-12-30 13:00", "2040-12-31 13:00"},
		{0, 31, "23:30", "America/New_York", "2041-01-01 04:30", "2041-01-01 04:30", "2041-02-01 04:30"},
		// parts of a day
		{hour, 0, "00:00", "UTC", "2026-06-15 12:34", "2026-06-15 12:00", "2026-06-15 13:00"},
		{time.Minute, 0, "00:00", "UTC", "2026-06-15 23:59", "2026-06-15 23:59", "2026-06-16 00:00"},
		{15 * time.Minute, 0, "00:00", "UTC", "2026-06-15 12:44", "2026-06-15 12:30", "2026-06-15 12:45"},
		{hour, 0, "00:15", "UTC", "2026-06-15 12:14", "2026-06-15 11:15", "2026-06-15 12:15"},
		{hour, 0, "00:00", "Asia/Kolkata", "2026-06-15 12:00", "2026-06-15 11:30", "2026-06-15 12:30"},
		{hour, 0, "00:00", "Europe/Berlin", "2026-10-25 22:30", "2026-10-25 22:00", "2026-10-25 23:00"},
		{6 * hour, 0, "00:00", "Europe/Berlin", "2026-10-25 22:59", "2026-10-25 16:00", "2026-10-25 23:00"},
		{6 * hour, 0, "00:00", "Europe/Berlin", "2026-03-29 21:59", "2026-03-29 17:00", "2026-03-29 22:00"},
		{2 * hour, 0, "00:00", "Europe/Berlin", "2026-10-25 22:59", "2026-10-25 20:00", "2026-10-25 23:00"},
		// lengths by which no day can be divided
		{5 * hour, 0, "00:00", "UTC", "2026-06-15 12:00", "2026-06-15 10:00", "2026-06-15 15:00"},
		{36 * hour, 0, "00:00", "UTC", "2026-06-15 12:00", "2026-06-14 12:00", "2026-06-16 00:00"},
	} {
		rule := Rule{row.length, row.day, time.Duration(parse(t, "15:04", row.at).Hour())*hour + time.Duration(parse(t, "15:04", row.at).Minute())*time.Minute, zone(t, row.zone)}
		const form = "2006-01-02 15:04"
		got := rule.Period(parse(t, form, row.now))
		if begin, end := got.Begin.Format(form), got.End.Format(form); begin != row.begin || end != row.end {
			t.Errorf("%v: %s to %s", row, begin, end)
		}
	}
}

func parse(t testing.TB, form, text string) time.Time {
	t.Helper()
	at, err := time.Parse(form, text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func zone(t testing.TB, name string) *time.Location {
	t.Helper()
	location, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return location
}

// TestPeriodsAreContiguous: every instant is in one period, and numbers only grow.
func TestPeriodsAreContiguous(t *testing.T) {
	zones := []string{
		"UTC", "Europe/Berlin", "America/New_York", "America/Sao_Paulo", "America/Havana", "Asia/Kathmandu", "Asia/Gaza",
		"Africa/Casablanca", "Antarctica/Troll", "Australia/Lord_Howe", "Pacific/Apia", "Pacific/Kiritimati", "Pacific/Kwajalein",
	}
	rapid.Check(t, func(r *rapid.T) {
		rule := Rule{
			Length: rapid.OneOf(
				rapid.SampledFrom([]time.Duration{0, time.Minute, hour, 6 * hour, day, 2 * day, week}),
				rapid.Map(rapid.Int64Range(1, 366*24*3600), func(s int64) time.Duration { return time.Duration(s) * time.Second }),
			).Draw(r, "length"),
			Day:  rapid.IntRange(1, 31).Draw(r, "day"),
			At:   time.Duration(rapid.IntRange(0, 24*60-1).Draw(r, "at")) * time.Minute,
			Zone: zone(t, rapid.SampledFrom(zones).Draw(r, "zone")),
		}
		if rule.Length == week {
			rule.Day = (rule.Day-1)%7 + 1
		}
		now := time.Unix(rapid.Int64Range(10*24*3600, 253370764800).Draw(r, "now"), rapid.Int64Range(0, 999_999_999).Draw(r, "ns"))
		if rapid.Bool().Draw(r, "near a change of the clocks") {
			_, change := now.In(rule.Zone).ZoneBounds()
			if !change.IsZero() {
				now = change.Add(time.Duration(rapid.Int64Range(-int64(2*day), int64(2*day)).Draw(r, "off")))
			}
		}
		p := rule.Period(now)
		next, before := rule.Period(p.End), rule.Period(p.Begin.Add(-1))
		switch {
		case now.Before(p.Begin) || !now.Before(p.End):
			r.Fatalf("%v is not in %v", now, p)
		case p.Number != p.Begin.Unix():
			r.Fatalf("%v has another number", p)
		case rule.Period(p.Begin) != p || rule.Period(p.End.Add(-1)) != p:
			r.Fatalf("%v is another period at its ends", p)
		case next.Begin != p.End || before.End != p.Begin:
			r.Fatalf("%v, %v and %v are not contiguous", before, p, next)
		}
	})
}

func BenchmarkPeriod(b *testing.B) {
	rule := Rule{Day: 15, Zone: zone(b, "Europe/Berlin")}
	now := parse(b, "2006-01-02", "2026-06-20")
	b.ReportAllocs()
	for b.Loop() {
		rule.Period(now)
	}
}
