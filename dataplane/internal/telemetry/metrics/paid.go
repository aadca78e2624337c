package metrics

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/wire"
)

const (
	paidHours       = 24
	maxPaidHeaders  = 8 // of a provider; further ones are counted without a name
	maxHeaderLength = 40
)

// paidRow has the paid requests of one reason, by hour.
type paidRow [paidHours]struct{ requests, units atomic.Int64 }

func (r *paidRow) add(hour, units int64) {
	r[hour%paidHours].requests.Add(1)
	r[hour%paidHours].units.Add(units)
}

func (r *paidRow) reset(hour int64) {
	r[hour%paidHours].requests.Store(0)
	r[hour%paidHours].units.Store(0)
}

func (r *paidRow) sum(reason outcome.PaidReason, header string) wire.Paid {
	sum := wire.Paid{Reason: reason.String(), Header: header}
	for i := range r {
		sum.Requests += r[i].requests.Load()
		sum.Units += r[i].units.Load()
	}
	return sum
}

// paidDay counts the paid requests of the last day. Only those with a header's name take the lock.
type paidDay struct {
	hour     atomic.Int64 // of the node's clock
	byReason [outcome.PaidReasons]paidRow

	mu       sync.Mutex
	byHeader map[string]*paidRow
}

// appendHeaderName appends a name in the form X-Job-Id. It appends nothing if the name is too long,
// or has characters that would need quoting in a command.
func appendHeaderName(dst, name []byte) []byte {
	if len(name) > maxHeaderLength {
		return dst
	}
	shown := dst
	for i, c := range name {
		isLetter := 'a' <= c|0x20 && c|0x20 <= 'z'
		switch {
		case isLetter && (i == 0 || name[i-1] == '-'):
			c &^= 0x20
		case isLetter:
			c |= 0x20
		case strings.IndexByte("0123456789-_", c) < 0:
			return dst
		}
		shown = append(shown, c)
	}
	return shown
}

// addNamed reports whether the request was counted under the header's name.
func (d *paidDay) addNamed(header []byte, units int64) bool {
	var room [maxHeaderLength]byte
	name := appendHeaderName(room[:0], header)
	if len(name) == 0 {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	row := d.byHeader[string(name)]
	if row == nil {
		if len(d.byHeader) == maxPaidHeaders {
			return false
		}
		row = new(paidRow)
		d.byHeader[string(name)] = row
	}
	row.add(d.hour.Load(), units)
	return true
}

func newPaidDay(now int64) *paidDay {
	d := &paidDay{byHeader: map[string]*paidRow{}}
	d.tick(now)
	return d
}

func (d *paidDay) tick(now int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	current := now / int64(time.Hour)
	for hour := max(d.hour.Load(), current-paidHours) + 1; hour <= current; hour++ {
		for i := range d.byReason {
			d.byReason[i].reset(hour)
		}
		for name, row := range d.byHeader {
			row.reset(hour)
			if row.sum(outcome.PaidHeader, name).Requests == 0 {
				delete(d.byHeader, name)
			}
		}
		d.hour.Store(hour)
	}
}

// Paid counts a request that has cost so many thousandths of a unit. header may be nil.
func (p *Provider) Paid(reason outcome.PaidReason, header []byte, units int64) {
	p.paid.inc(reason)
	isCounted := p.paidDay.addNamed(header, units)
	if !isCounted {
		p.paidDay.byReason[reason].add(p.paidDay.hour.Load(), units)
	}
}

// PaidLastDay lists the paid requests of the last 23 to 24 hours.
func (p *Provider) PaidLastDay() (all []wire.Paid) {
	d := p.paidDay
	d.mu.Lock()
	defer d.mu.Unlock()
	for reason := range outcome.PaidReasons {
		sum := d.byReason[reason].sum(reason, "")
		if sum.Requests > 0 {
			all = append(all, sum)
		}
	}
	for name, row := range d.byHeader {
		all = append(all, row.sum(outcome.PaidHeader, name))
	}
	slices.SortStableFunc(all, func(a, b wire.Paid) int { return strings.Compare(a.Header, b.Header) })
	return all
}
