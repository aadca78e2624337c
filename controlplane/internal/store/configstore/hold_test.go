package configstore

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/controlplane/internal/kv/kvtest"
	"apiproxy.internal/shared/wire"
)

// TestRepairBesideOrders: the store is lost, and while the holds are put back an
// operator ends one of them or replaces it. What he was told is what is there.
func TestRepairBesideOrders(t *testing.T) {
	for name, order := range map[string]func(*harness) error{
		"":     func(h *harness) error { return h.DropHold(ctx, "zerion") },
		"held": func(h *harness) error { return h.SetHold(ctx, "zerion", wire.Hold{State: "open", Reason: "held"}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t)
			h.must("1")
			if err := h.SetHold(ctx, "zerion", wire.Hold{State: "open", Reason: "before"}); err != nil {
				t.Fatal(err)
			}
			h.bucket = &kvtest.Memory{}
			h.opts.Bucket = h.bucket
			// The order comes at the worst moment, unless the repair makes it wait.
			late, done := false, make(chan error, 1)
			h.bucket.Fail = func(operation, key string) error {
				if strings.HasPrefix(key, "hold.") && (operation == "create" || operation == "update") && !late {
					late = true
					go func() { done <- order(h) }()
					synctest.Wait()
				}
				return nil
			}
			if err := h.Reconcile(ctx); err != nil {
				t.Fatal(err)
			}
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			for _, when := range []string{"at once", "after a restart", "after the store was lost again"} {
				holds, err := h.Holds(ctx)
				if err != nil || holds["zerion"].Reason != name || (name == "") != (len(holds) == 0) {
					t.Errorf("%s: %+v %v, want %q", when, holds, err, name)
				}
				if when == "at once" {
					h.restart()
				} else {
					h.bucket = &kvtest.Memory{}
					h.restart()
				}
			}
		})
	}
}

// TestEndHold: a hold that has ended is deleted, from the bucket and from the file
// copy, and one that has taken its place is not, whenever that came.
func TestEndHold(t *testing.T) {
	first, second := time.Unix(2e9, 1).UTC(), time.Unix(2e9, 2).UTC()
	set := func(h *harness, until time.Time) {
		t.Helper()
		if err := h.SetHold(ctx, "zerion", wire.Hold{State: "open", Until: until}); err != nil {
			t.Fatal(err)
		}
	}
	for name, row := range map[string]struct {
		meanwhile func(*harness)
		stays     bool
	}{
		"alone":                  {func(*harness) {}, false},
		"another one is there":   {func(h *harness) { set(h, second) }, true},
		"one without an end":     {func(h *harness) { set(h, time.Time{}) }, true},
		"ended by an operator":   {func(h *harness) { _ = h.DropHold(ctx, "zerion") }, false},
		"the bucket is lost":     {func(h *harness) { h.bucket = &kvtest.Memory{}; h.opts.Bucket = h.bucket }, false},
		"lost, and then another": {func(h *harness) { h.bucket = &kvtest.Memory{}; h.opts.Bucket = h.bucket; set(h, second) }, true},
		"another controller is faster": {func(h *harness) {
			h.beforeDelete(func() {
				_, _ = h.bucket.Put(ctx, "hold.zerion", wire.Encode(wire.Hold{Head: wire.Now(), Until: second}))
			})
		}, true},
		"what is there is no hold of ours": {func(h *harness) { _, _ = h.bucket.Put(ctx, "hold.zerion", []byte("garbage")) }, true},
	} {
		h := newHarness(t)
		h.must("1")
		set(h, first)
		row.meanwhile(h)
		if err := h.EndHold(ctx, "zerion", first); (err != nil) != strings.Contains(name, "no hold of ours") {
			t.Errorf("%s: %v", name, err)
		}
		_, err := h.bucket.Get(ctx, "hold.zerion")
		if row.stays != (err == nil) {
			t.Errorf("%s: %v", name, err)
		}
		if _, kept := h.copy.held().Holds["zerion"]; row.stays != kept {
			t.Errorf("%s: the file copy: %s", name, h.copied())
		}
	}
}

// beforeDelete does something once, before the next deletion.
func (h *harness) beforeDelete(do func()) {
	h.bucket.Fail = func(operation, _ string) error {
		if operation == "delete" {
			h.bucket.Fail = nil
			do()
		}
		return nil
	}
}
