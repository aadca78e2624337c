package node

import (
	"fmt"
	"time"

	"apiproxy.internal/dataplane/internal/admission/totals"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/period"
)

// keepPeriods lets a node that is on its own go on with the totals of periods where the
// process before has stopped.
func (n *Node) keepPeriods() {
	saved, _ := n.dir.Periods() // a loss is in PeriodsLostAt
	n.totals = totals.New(totals.Options{
		Clock: n.clock, Time: time.Now, Process: n.incarnation, Saved: saved, Save: n.dir.SavePeriods,
	})
	n.totals.SetLostAt(n.dir.PeriodsLostAt())
	n.state.KeepPeriods(n.totals)
	n.resumeSlots()
}

// exportPeriods prepares for the leader what the node has used while it was standalone.
func (n *Node) exportPeriods() {
	saved, err := n.dir.Periods()
	if err != nil {
		n.log.Error("what this node used while it was standalone is unknown; correct the totals with apiproxy accounts used", "error", err.Error())
	}
	n.imports = period.Export(time.Now(), n.id, saved)
}

// totalsProblems warns of this node's own totals that do not continue in doc.
func (n *Node) totalsProblems(doc *config.Document) (all []config.Problem) {
	if n.totals != nil {
		for _, g := range n.totals.Gaps(doc) {
			all = append(all, config.Problem{Path: "providers", Message: g.Message(),
				Remedy: "if it is the same quota, revert the change, then change the names and the variable or file of the key in separate reloads"})
		}
	}
	if len(n.imports) == 0 {
		return all
	}
	book := period.NewBook("")
	book.Configure(time.Now(), doc)
	for _, lost := range book.Import(time.Now(), n.imports) {
		all = append(all, config.Problem{Path: "providers",
			Message: fmt.Sprintf("this node used %s units of %s while it was standalone, and no account of the cluster has that name or key", config.Units(lost.Used), lost.Owner.Window),
			Remedy:  "if one is the same quota, add them to its total: apiproxy accounts used ACCOUNT WINDOW UNITS"})
	}
	return all
}
