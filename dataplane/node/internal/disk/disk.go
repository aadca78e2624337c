// Package disk carries a node's state over a restart, and reports when the disk prevents that.
//
// For example, a standalone node has used 900 of a month's 1,000 units. After a restart, Usage goes on at
// 900. If the disk is full, no further units can be recorded: Usage.Refusal then names the disk rather
// than the quota, and Monitor shows it in the status.
//
// Package datadir has the files and their formats.
package disk

import (
	"log/slog"

	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/dataplane/internal/snapshot"
)

// Inputs are common to Usage and Closures.
type Inputs struct {
	Dir   *datadir.Dir
	State *snapshot.State
	Log   *slog.Logger
	Clock func() int64
}
