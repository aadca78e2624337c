package proxy

import (
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

const (
	// refusalMemory is how long a refusal is reported, so that a new leader hears of it too.
	refusalMemory = time.Minute
	// maxReportedRefusals bounds a report. With more, each report has another random choice.
	maxReportedRefusals = 256
)

// periodRefusals has the last refusal of each period, by the name of its window.
type periodRefusals struct {
	mu   sync.Mutex
	last map[string]wire.PeriodRefusal
}

// notePeriodRefusal remembers the ticket's refusal if it tells the caller to wait until a period ends.
func (p *Proxy) notePeriodRefusal(x *exchange, wait int64) {
	by := &x.ticket.Refusal
	if by.Cause != admission.Exhausted || by.Window == nil || by.Window.Kind != config.Period || x.mode == forPreview || x.mode == forRefresh {
		return
	}
	if wait < by.Window.Part.Status(p.Clock()).Left-int64(time.Second) {
		return
	}
	r := &p.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = map[string]wire.PeriodRefusal{}
	}
	r.last[by.Window.Name] = wire.PeriodRefusal{Cost: int64(by.Cost), At: time.Now().UnixMilli()}
}

// PeriodRefusals are the recent ones, for the leader's notifications; nil if there are none.
func (p *Proxy) PeriodRefusals(now time.Time) (recent map[string]wire.PeriodRefusal) {
	r := &p.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, refusal := range r.last {
		switch {
		case now.Sub(time.UnixMilli(refusal.At)) > refusalMemory:
			delete(r.last, name)
		case recent == nil:
			recent = map[string]wire.PeriodRefusal{name: refusal}
		case len(recent) < maxReportedRefusals:
			recent[name] = refusal
		}
	}
	return recent
}
