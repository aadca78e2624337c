package controller

import (
	"sync/atomic"
	"time"

	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/status"
)

// writeFailure remembers a failed write for ten seconds, because the next write may be days away.
type writeFailure struct{ unixTime atomic.Int64 }

func (f *writeFailure) note() { f.unixTime.Store(time.Now().Unix()) }

func (f *writeFailure) isRecent() bool {
	return time.Since(time.Unix(f.unixTime.Load(), 0)).Abs() < 10*time.Second
}

// diskState is empty unless the disk of the data or of the log needs attention.
func (c *Controller) diskState() string {
	switch {
	case c.broker.DiskError() != nil, c.copyFailure.isRecent():
		return status.DiskFailing
	case min(durable.Free(c.options.DataDir), durable.Free(c.options.LogDir)) < status.LowDiskBytes:
		return status.DiskLow
	case c.logFile.failure.isRecent():
		return status.DiskFailing
	}
	return ""
}

// disks are those of this controller and its followers that need attention.
func (c *Controller) disks() (all []status.Disk) {
	if state := c.diskState(); state != "" {
		all = append(all, status.Disk{Owner: "controller " + c.advertised(), State: state})
	}
	if followers := c.lastFollowers.Load(); followers != nil {
		for _, f := range *followers {
			if f.Disk != "" {
				all = append(all, status.Disk{Owner: "controller " + f.Controller, State: f.Disk})
			}
		}
	}
	return all
}
