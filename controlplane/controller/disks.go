package controller

import (
	"apiproxy.internal/shared/durable"
	"apiproxy.internal/shared/status"
)

// diskState is empty unless the disk of the data or of the log needs attention.
func (c *Controller) diskState() string {
	switch {
	case c.broker.DiskError() != nil:
		return status.DiskFailing
	case min(durable.Free(c.options.DataDir), durable.Free(c.options.LogDir)) < status.LowDiskBytes:
		return status.DiskLow
	case c.logFile.hasJustFailed():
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
