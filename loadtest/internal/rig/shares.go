package rig

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
)

// AwaitShares waits until the nodes of an idle cluster have their shares, standby shares included.
// Readiness does not wait for those. The function read returns the status of a controller.
func AwaitShares(t testing.TB, nodes int, read func() status.Document) {
	t.Helper()
	// The response to a node's first report carries its shares, and its second report confirms them.
	const reportsNeeded = 2
	var doc status.Document
	var since time.Time
	var reports int
	var before []float64
	waittest.Until(t, "all nodes have their shares", func() bool {
		doc = read()
		following, standby := followers(doc), standbyOfUnusedPeriods(doc)
		hasNotReported := func(n status.Node) bool { return n.LastSeenMS >= doc.GeneratedAt.Sub(since).Milliseconds() }
		switch {
		case since.IsZero(), len(following) != nodes, slices.Contains(standby, 0), !slices.Equal(standby, before):
			since, reports, before = doc.GeneratedAt, 0, standby
		case !slices.ContainsFunc(following, hasNotReported):
			since, reports = doc.GeneratedAt, reports+1
		}
		return reports == reportsNeeded
	}, func() string { return fmt.Sprintf("nodes %+v, standby shares %v", doc.Nodes, before) })
}

// followers are the live nodes that have their leases and the newest revision.
func followers(doc status.Document) []status.Node {
	return slices.DeleteFunc(slices.Clone(doc.Nodes), func(n status.Node) bool {
		return n.State != status.Live || n.Mode != status.Leased || n.Revision != doc.Config.Revision
	})
}

func standbyOfUnusedPeriods(doc status.Document) (units []float64) {
	for _, p := range doc.Providers {
		for _, a := range p.Accounts {
			for _, w := range a.Windows {
				if w.ResetsAt != nil && w.NoStandby == 0 && w.Used == 0 {
					units = append(units, w.Standby)
				}
			}
		}
	}
	slices.Sort(units)
	return units
}
