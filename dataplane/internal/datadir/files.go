// Package datadir reads and writes all that a node keeps across a restart. The table in this file
// says what each file holds, how it is written, and what its damage means.
package datadir

// file is a row of the table.
type file struct {
	name string
	// version is the newest format that this release reads, and the one that it writes. It is 0 for
	// a file that is not written by durable.Marshal.
	version int
	safety  safety

	// These three are for operators. They appear in the log and in the manual.
	holds          string
	ifDamaged      string // the consequence if neither the file nor a second copy can be read
	ifWriteFailure string // the consequence while the file cannot be written
}

// safety is how much a write does to protect a file. Each level includes those before it.
type safety uint8

const (
	// atomic replaces the file as a whole, and does not wait for the disk.
	atomic safety = iota
	// synced waits for the disk.
	synced
	// copied also keeps a second copy. It is for spent units and for operators' commands.
	copied
)

var (
	nodeIDFile = &file{
		name: "node-id", safety: synced,
		holds:          "the node's id, unless --node-id is set",
		ifDamaged:      "the node generates a new id",
		ifWriteFailure: "a node that never had an id does not start",
	}
	clusterIDFile = &file{
		name: "cluster-id", safety: synced,
		holds:          "the id by which request loops are detected",
		ifDamaged:      "the node takes the controller's id, or a new one",
		ifWriteFailure: "the id will not survive a restart",
	}
	// Its version is that of package wire.
	appliedFile = &file{
		name: "applied.json", safety: synced,
		holds:          "the last published configuration",
		ifDamaged:      "the last configuration cannot be used, so the node uses --config or waits for a controller",
		ifWriteFailure: "the node cannot save the configuration for a restart without the controller",
	}
	// A write need not wait for the disk: after a power failure the boot id differs, and no lease counts.
	leasesFile = &file{
		name: "leases.json", version: 1, safety: atomic,
		holds:          "the node's shares of rate limits",
		ifDamaged:      "the leases of the last run cannot be used, so the node waits for a controller to give it new ones",
		ifWriteFailure: "the node has no shares if it restarts without a controller",
	}
	standbyFile = &file{
		name: "standby.json", version: 1, safety: copied,
		holds:          "what the node has spent of its standby shares of periods",
		ifDamaged:      "the standby shares of the last run are unaccounted; correct the totals with apiproxy accounts used",
		ifWriteFailure: "requests that are charged to a period are refused while the controller is unavailable",
	}
	resumeFile = &file{
		name: "resume.json", version: 1, safety: copied,
		holds:          "breakers that an operator holds, and units that a stopping node could not return",
		ifDamaged:      "breaker holds are unknown until a controller is available, and the units count as used",
		ifWriteFailure: "breaker holds and unspent units will not survive a restart",
	}
	closuresFile = &file{
		name: "closures.json", version: 1, safety: copied,
		holds:          "accounts, keys and windows that an operator or a provider has closed",
		ifDamaged:      "blocked accounts, keys and windows are used until a controller or the provider blocks them again",
		ifWriteFailure: "blocks on accounts, keys and windows will not survive a restart",
	}
	periodsFile = &file{
		name: "periods.json", version: 1, safety: copied,
		holds:          "what a standalone node has used of days, months and other periods",
		ifDamaged:      "the totals are unknown, so a standalone node refuses requests on each period until it ends; " + PeriodsRemedy,
		ifWriteFailure: "requests that are charged to a period are refused",
	}
	slotsFile = &file{
		name: "slots.json", version: 1, safety: copied,
		holds:          "what a standalone node has used of rolling windows and buckets in plans and budgets",
		ifDamaged:      "each of these windows counts as just used up, as after a crash",
		ifWriteFailure: "a restart refills these windows",
	}
	// Package restored writes it. A controller in the same folder has origin.json.
	originFile = &file{
		name: "node-origin.json", safety: atomic,
		holds:          "the mark by which a standalone node notices a restored backup",
		ifDamaged:      "a restore before this start goes unnoticed",
		ifWriteFailure: "a restore may go unnoticed",
	}
)

// files is the table, in the order of the manual.
var files = []*file{nodeIDFile, clusterIDFile, appliedFile, leasesFile, standbyFile, resumeFile, closuresFile, periodsFile, slotsFile, originFile}
