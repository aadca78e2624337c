package disk

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/admission/totals"
	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/restored"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
)

// Usage is the stored use of the accounts' windows. Calls of NoteSlots and Close must not overlap.
type Usage struct {
	Inputs

	// These are for a standalone node.
	totals    *totals.Totals // of periods; nil in a cluster
	origin    *restored.Origin
	rates     rateOwners
	usesSlots bool         // slots.json says that the node runs.
	lossGrace atomic.Int64 // Until then, a refusal may predate the acceptance of lost totals.

	// These are for a node of a cluster.
	leader  Leader
	imports []quota.Import
}

// Leader is a node's view of the controller that records the units of its cluster.
type Leader interface {
	IsLed() bool
	LeaderDiskFails() bool
}

// KeepUsage lets a node that is on its own go on with the totals of periods where the
// process before has stopped. It fails if the system denies the node its totals.
func KeepUsage(in Inputs, incarnation string) (*Usage, error) {
	u := &Usage{Inputs: in}
	saved, err := u.Dir.Periods() // a loss is in PeriodsLostAt
	if errors.Is(err, datadir.ErrInaccessible) {
		return nil, err
	}
	u.origin = u.Dir.Origin()
	u.totals = totals.New(totals.Options{
		Clock: u.Clock, Time: time.Now, Process: incarnation, Saved: saved, Save: u.savePeriods,
	})
	u.totals.SetLostAt(u.Dir.PeriodsLostAt())
	u.State.KeepPeriods(u.totals)
	u.resumeSlots()
	return u, nil
}

// ExportUsage prepares for the leader what the node has used while it was standalone.
func ExportUsage(in Inputs, nodeID string, leader Leader) *Usage {
	u := &Usage{Inputs: in, leader: leader}
	saved, err := u.Dir.Periods()
	if errors.Is(err, datadir.ErrInaccessible) {
		u.Log.Error("the units that this node used while it was standalone are not counted until it can read them at a start", "error", err.Error())
	} else if err != nil {
		u.Log.Error("what this node used while it was standalone is unknown; correct the totals with apiproxy accounts used", "error", err.Error())
	}
	u.imports = period.Export(time.Now(), nodeID, saved)
	return u
}

// Imports are the units that a node of a cluster used while it was standalone.
func (u *Usage) Imports() []quota.Import { return u.imports }

// Run records the totals of a standalone node until ctx ends.
func (u *Usage) Run(ctx context.Context) {
	if u.totals != nil {
		u.totals.Run(ctx)
	}
}

// Close follows the last request.
func (u *Usage) Close() {
	if u.totals != nil {
		u.totals.Close()
		u.saveSlots()
		u.origin.Renew(time.Now())
	}
}

// Periods returns a new map of the periods by name. It is empty in a cluster.
func (u *Usage) Periods() map[string]period.Status {
	if u.totals == nil {
		return map[string]period.Status{}
	}
	return u.totals.Status()
}

// Problems warns of this node's own totals that do not continue in doc.
func (u *Usage) Problems(doc *config.Document) (all []config.Problem) {
	if u.totals != nil {
		for _, g := range u.totals.Gaps(doc) {
			all = append(all, config.Problem{Path: "providers", Message: g.Message(),
				Remedy: "if it is the same quota with another key, revert the change, then change the names and the key in separate reloads"})
		}
	}
	if len(u.imports) == 0 {
		return all
	}
	book := period.NewBook("")
	book.Configure(time.Now(), doc)
	for _, lost := range book.Import(time.Now(), u.imports) {
		all = append(all, config.Problem{Path: "providers",
			Message: fmt.Sprintf("this node used %s units of %s while it was standalone, and no account of the cluster has that name or key", config.Units(lost.Used), lost.Owner.Window),
			Remedy:  "if one is the same quota, add them to its total: apiproxy accounts used ACCOUNT WINDOW UNITS"})
	}
	return all
}
