package cluster

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/relay"
	"apiproxy.internal/shared/status"
)

// A node that is started again while nobody leads asks the list of members before
// it goes on with the leases of its last run: if its death is written down, others
// have them. One that cannot reach NATS goes on, and gives up what it must not have
// when it can.
func TestResumesByTheListOfMembers(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	login, address, _ := strings.Cut(s.forNodes, "@")
	link, err := relay.New("127.0.0.1:0", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	b := start(t, 3, clustertest.HighLimits, s.use, func(o *cluster.Options) {
		use := o.Node
		o.Node = func(i int, o *node.Options) {
			if use(i, o); i == 2 {
				o.NATSURL = login + "@" + link.Addr()
			}
		}
	})
	const dead, alive, cut = 0, 1, 2
	leases := func(i int) string { return filepath.Join(b.Dir, b.Nodes[i].ID(), "leases.json") }
	kept := make([][]byte, 3)
	for i := range kept {
		b.Eventually("the lease is on disk", func() (ok bool) {
			kept[i], err = os.ReadFile(leases(i))
			return err == nil && bytes.Contains(kept[i], []byte(`"r":`)) // not only the end of a lease of nothing
		})
	}
	// crash leaves of a node what one leaves that is killed.
	crash := func(i int, stop func(*node.Node) error) {
		if err := stop(b.Nodes[i]); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(leases(i), kept[i], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range []int{dead, cut} { // their deaths are known
		crash(i, func(n *node.Node) error { return n.Stop(context.Background()) })
		b.Eventually("the node is gone", func() bool { return b.Node(b.Nodes[i].ID()).State == status.Gone })
	}
	if err := b.StopController(context.Background()); err != nil {
		t.Fatal(err)
	}
	crash(alive, clustertest.StopAlone) // nobody knows of it
	link.Cut()
	for i := range b.Nodes {
		if err := b.RestartNode(i); err != nil {
			t.Fatal(err)
		}
	}
	mode := func(i int) string { return b.Nodes[i].Status().Nodes[0].Mode }
	serves := func(i int) bool { return b.Get(b.URL(i)+"/zerion/test").Status == 200 }
	told := func(i int) bool { return strings.Contains(b.Log(b.Nodes[i].ID(), "error.log"), "given to others") }
	b.Eventually("the node that is in the list goes on with its lease", func() bool { return mode(alive) == status.Holding && serves(alive) })
	b.Eventually("so does the node that cannot ask", func() bool { return mode(cut) == status.Holding && serves(cut) })
	b.Eventually("the node that is dead in the list has decided", func() bool { return mode(dead) == status.Holding || told(dead) })
	link.Heal()
	b.Eventually("the node that could not ask has decided again", func() bool { return told(cut) })
	for _, i := range []int{dead, cut} {
		if mode(i) != status.ClosedMode || serves(i) {
			t.Errorf("%s, whose share was given away, answers in mode %s", b.Nodes[i].ID(), mode(i))
		}
	}
	if mode(alive) != status.Holding {
		t.Errorf("the node that is in the list is %s", mode(alive))
	}
}
