package backend

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/notify/webhook"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/config"
)

// Current is the configuration in force, with every change that was acknowledged before the
// call: this controller leads still, so nobody else has published. Where the store cannot say
// that, the answer is a copy and says so.
func (b *Backend) Current(ctx context.Context) (p document.Published, err error) {
	if err = b.Ready(); err == nil {
		err = b.Confirm(ctx)
	}
	if errors.Is(err, kv.ErrConflict) {
		return p, httpapi.ErrDeposed
	}
	if err == nil {
		if p, err = b.Store.Current(ctx); !errors.Is(err, kv.ErrUnavailable) {
			return p, foreseen(err)
		}
	}
	if held, ok := b.Store.Copied(); ok {
		return held, nil
	}
	return p, fmt.Errorf("%w: %w", httpapi.ErrUnavailable, err)
}

// Update publishes what next makes of the configuration in force.
func (b *Backend) Update(ctx context.Context, author, reason string, next func(document.Published) (*config.Document, error)) (uint64, error) {
	p, err := b.Publish(ctx, configstore.Change{Author: author, Reason: reason, FromAPI: true}, next)
	return p.Revision, foreseen(err)
}

// Publish makes a new revision and brings it into force here.
func (b *Backend) Publish(ctx context.Context, change configstore.Change, edit func(document.Published) (*config.Document, error)) (p document.Published, err error) {
	b.awaitTotals(ctx)
	refused := false
	var warnings []config.Problem
	err = b.leading(func() error {
		p, err = b.Store.Publish(ctx, change, func(now document.Published) (*config.Document, error) {
			doc, err := edit(now)
			if err == nil {
				warnings, err = b.Admit(ctx, now.Config, doc)
			}
			refused = err != nil
			return doc, err
		})
		if err == nil {
			b.InForce(p)
		}
		return err
	})
	switch {
	case refused:
		b.Metrics.Publications.WithLabelValues("refused").Inc()
		return p, err
	case err != nil:
		b.Metrics.Publications.WithLabelValues("failed").Inc()
		return p, err
	}
	b.Metrics.Publications.WithLabelValues("published").Inc()
	for _, w := range warnings {
		b.Log.Warn("configuration", "path", w.Path, "problem", w.Message, "remedy", w.Remedy)
	}
	return p, nil
}

// awaitTotals lets a new leader hear the nodes before a change. After a lost store only they know the
// totals, and under names that the change might end.
func (b *Backend) awaitTotals(ctx context.Context) {
	b.awaitNodes(ctx, func(l *leader.Leader, now time.Time) bool {
		return !l.HasPeriods() || l.KnowsTotals(now) && l.Outranked() == 0
	})
}

// awaitNodes waits up to 3 s until the leader has heard enough. It looks often, because the leader
// signals no progress when it merely hears a node, or stops waiting for one.
func (b *Backend) awaitNodes(ctx context.Context, hasHeard func(*leader.Leader, time.Time) bool) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	b.awaitEvery(ctx, 50*time.Millisecond, hasHeard)
}

// InForce tells the leader and the listeners of a revision, unless they know it.
func (b *Backend) InForce(p document.Published) {
	fresh := false
	b.ask(func(l *leader.Leader, now time.Time) {
		if fresh = p.Revision > l.Revision(); !fresh {
			return
		}
		for _, w := range l.Advise(p.Config) {
			b.Log.Warn("configuration", "path", w.Path, "problem", w.Message, "remedy", w.Remedy)
		}
		b.Configure(l, now, p)
	})
	if !fresh {
		return
	}
	b.Event(events.ConfigPublished, events.ConfigPublishedData{Time: p.Time, Revision: p.Revision, Author: p.Author, Reason: p.Reason})
}

// lookAgain is when a request that waits looks how far the nodes are although nothing
// has changed that it should see.
const lookAgain = time.Second

// await looks at the leader, now and whenever there is progress, until look is done or
// the controller stops; at the end of ctx it looks once more.
func (b *Backend) await(ctx context.Context, look func(*leader.Leader, time.Time) (done bool)) {
	b.awaitEvery(ctx, lookAgain, look)
}

// awaitEvery is await with another interval than lookAgain.
func (b *Backend) awaitEvery(ctx context.Context, interval time.Duration, look func(*leader.Leader, time.Time) (done bool)) {
	loop := b.Loop()
	if loop == nil {
		return
	}
	t := time.NewTicker(interval)
	defer t.Stop()
	for last := false; ; {
		progress := loop.Progress() // before the look, so that none is missed
		done := false
		led := b.ask(func(l *leader.Leader, now time.Time) { done = look(l, now) })
		if done || last || !led {
			return
		}
		select {
		case <-progress:
		case <-t.C:
		case <-ctx.Done():
			last = true
		case <-b.Running.Done():
			return
		}
	}
}

// Applied waits until the nodes that are live now run a
// revision or have refused it, and none that is heard holds more of a lowered limit
// than there is.
func (b *Backend) Applied(ctx context.Context, revision uint64) (a httpapi.Applied) {
	b.ask(func(l *leader.Leader, _ time.Time) { l.Expect(revision) })
	b.await(ctx, func(l *leader.Leader, _ time.Time) (done bool) {
		underway := l.Lowering()
		nodes, pending := l.Progress(revision)
		a = httpapi.Applied{Nodes: nodes, Applied: nodes - len(pending)}
		for _, p := range pending {
			a.Pending = append(a.Pending, httpapi.Pending{ID: p.Node, Reason: p.Reason})
			underway = underway || !p.Refused
		}
		return !underway
	})
	return a
}

// Revisions are the last 64, newest first.
func (b *Backend) Revisions(ctx context.Context) ([]document.Published, error) {
	all, err := b.Store.History(ctx)
	return all, foreseen(err)
}

// Revision is one of them.
func (b *Backend) Revision(ctx context.Context, n uint64) (document.Published, error) {
	p, err := b.Store.Revision(ctx, n)
	return p, foreseen(err)
}

// Advise warns of limits that are too thin for the nodes there are.
func (b *Backend) Advise(doc *config.Document) (all []config.Problem) {
	b.ask(func(l *leader.Leader, _ time.Time) { all = l.Advise(doc) })
	return append(all, webhook.Advise(doc, os.LookupEnv)...)
}

// Cached implements httpapi.Backend.
func (b *Backend) Cached() *config.Document {
	held, _ := b.Store.Copied()
	return held.Config
}
