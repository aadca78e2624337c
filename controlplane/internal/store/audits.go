package store

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/wire"
)

const (
	maxAudits  = 500  // that are kept in each ring
	auditQueue = 1000 // that wait for the store
	noopQueue  = 100  // calls without effect are not queued behind more than these
)

// Audits keeps who has changed what: the keys 0 to maxAudits-1 of a bucket are a ring, and
// the newest entry takes the place of the oldest. Whoever leads next finds them there.
// Calls without effect have a ring of their own, so that no number of them displaces a change.
type Audits struct {
	bucket stored.Bucket
	log    *slog.Logger
	queue  chan httpapi.Audit

	changes, noops ring // the writer's

	mu     sync.Mutex
	newest []httpapi.Audit // newest last
}

// ring is the state of maxAudits keys.
type ring struct {
	prefix string
	place  int               // of the next entry
	seqs   [maxAudits]uint64 // of what is at each place
}

// isNoop reports whether a call has certainly changed nothing.
func isNoop(one httpapi.Audit) bool { return one.Result == "refused" || one.Result == "unchanged" }

// storedAudit is an entry in the bucket.
type storedAudit struct {
	wire.Head
	httpapi.Audit
}

// NewAudits returns an empty list, which Store.OpenAudits fills.
func NewAudits(log *slog.Logger) *Audits {
	return &Audits{log: log, queue: make(chan httpapi.Audit, auditQueue)}
}

// open reads what earlier leaders have kept. Call it before Write.
func (a *Audits) open(ctx context.Context, bucket stored.Bucket) error {
	a.bucket = bucket
	entries, err := a.look(ctx)
	for _, e := range entries {
		if m, err := stored.Decode[storedAudit](a.bucket, e); err == nil {
			a.keep(m.Audit)
		}
	}
	return err
}

// look finds the place of the next entry, and returns all that is there, oldest first.
func (a *Audits) look(ctx context.Context) ([]kv.Entry, error) {
	entries, err := a.bucket.List(ctx, ">")
	if err != nil {
		return nil, err
	}
	slices.SortFunc(entries, func(x, y kv.Entry) int { return cmp.Compare(x.Seq, y.Seq) })
	a.changes, a.noops = ring{}, ring{prefix: "noop-"}
	for _, e := range entries {
		r := &a.changes
		if strings.HasPrefix(e.Key, a.noops.prefix) {
			r = &a.noops
		}
		if place, err := strconv.Atoi(e.Key[len(r.prefix):]); err == nil && place >= 0 && place < maxAudits {
			r.seqs[place] = e.Seq
			r.place = (place + 1) % maxAudits
		}
	}
	return entries, nil
}

func (a *Audits) keep(one httpapi.Audit) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.newest = append(a.newest, one)
	kept := 0
	for i := len(a.newest) - 1; i >= 0; i-- {
		if isNoop(a.newest[i]) != isNoop(one) {
			continue
		}
		kept++
		if kept > maxAudits {
			a.newest = slices.Delete(a.newest, i, i+1)
		}
	}
}

// Add implements httpapi.Audits. The log has what the store lacks.
func (a *Audits) Add(one httpapi.Audit) {
	a.keep(one)
	if isNoop(one) && len(a.queue) >= noopQueue {
		return
	}
	select {
	case a.queue <- one:
	default:
		a.log.Error("the store is too slow for the audit; this log has what is missing there")
	}
}

// Write stores what is added until running ends; what is left then gets Timeout in all.
func (a *Audits) Write(running context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(running))
	defer cancel()
	defer context.AfterFunc(running, func() { time.AfterFunc(Timeout, cancel) })()
	for {
		select {
		case one := <-a.queue:
			a.store(ctx, one)
		case <-running.Done():
			for len(a.queue) > 0 {
				a.store(ctx, <-a.queue)
			}
			return
		}
	}
}

// store stores one entry, as often as it takes until ctx ends.
func (a *Audits) store(ctx context.Context, one httpapi.Audit) {
	for failed := false; ; failed = true {
		_, err := within(ctx, func(ctx context.Context) (any, error) { return nil, a.try(ctx, one) })
		if err == nil {
			return
		}
		if !failed {
			a.log.Warn("the audit cannot be stored; retrying, and this log also has its entries", "error", err.Error())
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(storeAgain):
		}
	}
}

func (a *Audits) try(ctx context.Context, one httpapi.Audit) error {
	r := &a.changes
	if isNoop(one) {
		r = &a.noops
	}
	for {
		key := r.prefix + strconv.Itoa(r.place)
		value := wire.EncodeAt(a.bucket.Name, key, storedAudit{wire.Now(), one})
		seq, err := a.bucket.Update(ctx, key, value, r.seqs[r.place])
		if err == nil {
			r.seqs[r.place] = seq
			r.place = (r.place + 1) % maxAudits
			return nil
		}
		if !errors.Is(err, kv.ErrConflict) {
			return err
		}
		// A controller that led until now has written its last entries, or an answer was lost.
		if _, err := a.look(ctx); err != nil {
			return err
		}
	}
}

// Newest implements httpapi.Audits.
func (a *Audits) Newest() []httpapi.Audit {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := slices.Clone(a.newest)
	slices.Reverse(all)
	return all
}
