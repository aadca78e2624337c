package controller

import (
	"context"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/leader"
)

// A hold that was acknowledged stays, also if the one before it has just ended and
// its deletion is still to be done.
func TestHoldAfterAHold(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	api := &c.backend
	ctx := context.Background()
	release := make(chan struct{})
	c.effects.queue <- func(context.Context) { <-release } // the store is slow
	if _, err := api.Trip(ctx, "zerion", 20*time.Millisecond, "ann", "for a moment"); err != nil {
		t.Fatal(err)
	}
	for held := true; held; {
		c.ask(func(l *leader.Leader, now time.Time) { held = l.Breakers(now)["zerion"].Forced != nil })
	}
	shown, err := api.Trip(ctx, "zerion", time.Hour, "ann", "until it is repaired")
	if err != nil {
		t.Fatal(err)
	}
	close(release)
	c.flush()
	holds, err := c.store.Holds(ctx)
	if err != nil || holds["zerion"].Reason != "until it is repaired" {
		t.Errorf("stored: %+v %v", holds, err)
	}
	if !holds["zerion"].Until.Equal(shown.Forced.Until) {
		t.Errorf("it ends at %v in the store and at %v in the breaker", holds["zerion"].Until, shown.Forced.Until)
	}
	// When it ends by itself it is deleted.
	if _, err := api.Trip(ctx, "zerion", time.Millisecond, "ann", ""); err != nil {
		t.Fatal(err)
	}
	for held := true; held; {
		c.ask(func(l *leader.Leader, now time.Time) { held = l.Breakers(now)["zerion"].Forced != nil })
	}
	c.flush()
	if holds, err = c.store.Holds(ctx); err != nil || len(holds) > 0 {
		t.Errorf("stored: %+v %v", holds, err)
	}
}

// flush waits until what is queued now is stored.
func (c *Controller) flush() {
	done := make(chan struct{})
	c.effects.queue <- func(context.Context) { close(done) }
	<-done
}
