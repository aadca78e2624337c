package rig

import (
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
)

// NewForTest is [New] in a directory of the test. At the end of the test all servers are killed,
// and if it has failed it shows the end of what each of their processes said.
func NewForTest(t testing.TB, o Options, controllers, nodes int) *Cluster {
	t.Helper()
	AvoidMidnight(t)
	o.Dir = t.TempDir()
	c, err := New(o, controllers, nodes)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		if !t.Failed() {
			return
		}
		for _, s := range slices.Concat(c.Controllers, c.Nodes) {
			for i, p := range s.processes {
				t.Logf("%s at %s, process %d, %s:\n%s", s.Name, s.Addr, i+1, p.cmd.Path, lastLines(p.Output()))
			}
		}
	})
	return c
}

// StartForTest is [NewForTest] and [Cluster.Start]. The nodes of a controller then have their shares.
func StartForTest(t testing.TB, o Options, controllers, nodes int) *Cluster {
	t.Helper()
	c := NewForTest(t, o, controllers, nodes)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	if controllers > 0 && nodes > 0 {
		c.AwaitShares(t)
	}
	return c
}

// AwaitShares is the function [AwaitShares] for all nodes.
func (c *Cluster) AwaitShares(t testing.TB) {
	t.Helper()
	AwaitShares(t, len(c.Nodes), func() status.Document {
		doc, _ := c.Controllers[0].Status(t.Context()) // After an error it lists no node.
		return doc
	})
}

// AvoidMidnight waits for the next UTC day if that begins within a minute. Otherwise the daily and
// monthly quotas would reset in the middle of the test.
func AvoidMidnight(t testing.TB) {
	t.Helper()
	Sleep(t.Context(), delayForMidnight(time.Now()))
}

func delayForMidnight(now time.Time) time.Duration {
	const day = 24 * time.Hour
	left := now.Truncate(day).Add(day).Sub(now)
	if left > time.Minute {
		return 0
	}
	return left + time.Second
}

func lastLines(text string) string {
	const count, width = 40, 300
	lines := strings.Split(text, "\n")
	lines = lines[max(len(lines)-count, 0):]
	for i, line := range lines {
		lines[i] = line[:min(len(line), width)]
	}
	return strings.Join(lines, "\n")
}

// Must ends the test if one of its steps has failed.
var Must = testkit.Must
