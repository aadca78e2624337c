//go:build linux

package model

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

// action is something that an operator does without stopping a process.
type action struct {
	name string
	do   func(*run)
}

var actions = []action{
	{"edit the limits", (*run).editLimits},
	{"rename the providers", func(r *run) { r.providers++; r.publish() }},
	{"rename the accounts", func(r *run) { r.accounts++; r.publish() }},
	{"rename the windows", func(r *run) { r.windows++; r.publish() }},
	{"rename the callers", func(r *run) { r.callers++; r.publish() }},
	{"disable the other guest", (*run).disableGuest},
	{"pause or resume", (*run).togglePause},
	{"shorten a pause", (*run).shortenPause},
	{"disable the other key", (*run).disableKey},
	{"restore a revision", (*run).restoreRevision},
	{"SIGHUP", (*run).hangUp},
}

const (
	reason = "model test"
	// forNodes is short because a frozen node may be among those waited for.
	forNodes = time.Second
)

// operate calls any healthy controller until it acknowledges, as an operator does during a
// failover. A request that is refused as wrong fails the test.
func (r *run) operate(call func(*client.Client) error) {
	r.t.Helper()
	r.oracle.permit(r.state)
	all := healthy(r.controllers)
	c := all[r.random.IntN(len(all))]
	r.eventually(c.Name+" acknowledges", func() error {
		err := call(c.api)
		if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status < 500 {
			r.t.Fatal(err)
		}
		return err
	})
}

func (r *run) publish() (revision uint64) {
	r.operate(func(api *client.Client) error {
		response, err := api.Replace(r.t.Context(), []byte(r.document(r.oracle.url)), client.Change{Wait: forNodes})
		revision = response.Value.Revision
		return err
	})
	return revision
}

func (r *run) editLimits() {
	r.rate, r.budget = 6+r.random.IntN(12), r.budget+10
	r.publish()
}

func (r *run) restoreRevision() {
	r.budget += 10
	before, revision := r.settings, r.publish()
	r.rate, r.accounts = r.rate+1, r.accounts+1
	r.publish()
	r.settings = before
	r.operate(func(api *client.Client) error {
		_, err := api.Restore(r.t.Context(), revision, client.Change{Wait: forNodes})
		return err
	})
}

// command sends a command about keyed's first account, or a key of it.
func (r *run) command(key, command string, ttl time.Duration) {
	r.suspend(client.Holder{Provider: r.provider(keyed), Account: r.account(), Key: strings.ToLower(key)}, command, ttl)
}

// suspend sends a command. Nodes that the API does not list as pending have heard it.
func (r *run) suspend(holder client.Holder, command string, ttl time.Duration) {
	r.operate(func(api *client.Client) error {
		nodes, err := api.Nodes(r.t.Context())
		if err != nil {
			return err
		}
		response, err := api.Suspend(r.t.Context(), holder, command, reason, ttl, forNodes)
		if err != nil {
			return err
		}
		for _, n := range nodes.Value.Nodes {
			runs := slices.ContainsFunc(healthy(r.nodes), func(s *server) bool { return s.Name == n.ID })
			if runs && n.State == status.Live && !slices.Contains(response.Value.Pending, n.ID) {
				r.oracle.heard(n.ID, r.state)
			}
		}
		return nil
	})
}

func (r *run) togglePause() {
	r.paused = !r.paused
	if r.paused {
		r.command("", client.Pause, 0)
	} else {
		r.command("", client.Resume, 0)
	}
}

func (r *run) shortenPause() {
	r.paused = true
	r.command("", client.Pause, time.Hour)
	r.paused = false
	r.command("", client.Pause, time.Second)
}

func (r *run) disableKey() {
	next := "A"
	if old := r.disabled; old != "" {
		r.disabled = ""
		r.command(old, client.Enable, 0)
		if old == next {
			next = "B"
		}
	}
	r.disabled = next
	r.command(next, client.Disable, 0)
}

func (r *run) disableGuest() {
	next := guests[(slices.Index(guests, r.barred)+1)%len(guests)]
	if old := r.barred; old != "" {
		r.barred = ""
		r.suspend(client.Holder{Caller: r.caller(old)}, client.Enable, 0)
	}
	r.barred = next
	r.suspend(client.Holder{Caller: r.caller(next)}, client.Disable, 0)
}

// hangUp must not bring the seed file back, which the edit has made outdated.
func (r *run) hangUp() {
	r.editLimits()
	r.reachable()
	for _, s := range healthy(slices.Concat(r.controllers, r.nodes)) {
		r.must(s.Signal(syscall.SIGHUP))
	}
}

// reachable waits until each healthy controller has got far enough to handle signals.
func (r *run) reachable() {
	for _, c := range healthy(r.controllers) {
		r.eventually(c.Name+" responds", func() error { _, err := r.status(c); return err })
	}
}
