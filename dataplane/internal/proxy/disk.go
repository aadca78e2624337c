package proxy

import (
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/outcome"
)

// DiskRefusal is a refusal by a period whose total cannot be read or written.
type DiskRefusal struct {
	Detail     string // for the caller; empty = the refusal has another cause
	RetryAfter time.Duration
}

// refusalByDisk reports false if no disk is the cause of a refusal.
func (p *Proxy) refusalByDisk(by *admission.Refusal) (refusal, bool) {
	if p.DiskRefusal == nil {
		return refusal{}, false
	}
	disk := p.DiskRefusal(by)
	r := refusal{status: 503, kind: outcome.Overload, detail: disk.Detail, retryAfter: int64(disk.RetryAfter), exactWait: true}
	return r, disk.Detail != ""
}
