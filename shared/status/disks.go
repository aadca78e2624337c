package status

import "slices"

// The states of a disk that needs attention.
const (
	DiskLow     = "low"     // Fewer than LowDiskBytes are free.
	DiskFailing = "failing" // Writes fail.
)

// LowDiskBytes is the free space below which the status lists a disk.
const LowDiskBytes = 100_000_000

// Disk is a disk of a node or a controller that needs attention.
type Disk struct {
	Owner string `json:"owner" doc:"A node's id, or the word controller and its address."`
	State string `json:"state" enum:"low,failing" doc:"low if less than 100 MB are free, failing if writes fail."`
}

func (f *finder) findDisks() {
	owners := map[string][]string{}
	for _, d := range f.doc.Disks {
		owners[d.State] = append(owners[d.State], d.Owner)
	}
	f.add("disk_failing", slices.Sorted(slices.Values(owners[DiskFailing])))
	f.add("disk_low", slices.Sorted(slices.Values(owners[DiskLow])))
}
