// Package filesync decides whether a leader's configuration file is an edit, or is only behind the
// file that another controller has applied. A new file reaches the controllers at different times.
package filesync

import (
	"errors"
	"slices"
	"time"
)

// Copy is one controller's configuration file. Files are named by their digests.
type Copy struct {
	File string `json:"file,omitempty"`
	// Seen is the last file that the controller had while it was also the cluster's last file.
	Seen string `json:"seen,omitempty"`
	// Assumed says that the controller has no such memory, and Seen is the first file that it found.
	Assumed bool `json:"assumed,omitempty"`
}

func (c Copy) changed() bool { return c.File != c.Seen }

// behind reports whether the cluster has moved on from the file that the controller still has.
func (c Copy) behind() bool { return !c.changed() && !c.Assumed }

// Cause is what makes a controller apply its file. The audit shows it as the method.
type Cause string

// The causes.
const (
	Start   Cause = "START"
	Watch   Cause = "WATCH"
	Signal  Cause = "SIGHUP"
	Command Cause = "RELOAD"
)

// Explicit reports whether an operator has asked for it.
func (c Cause) Explicit() bool { return c == Signal || c == Command }

const (
	// announceTime lets every running controller tell its file.
	announceTime = 10 * time.Second
	// deliveryTime is more than the minute that a file may take to reach every controller.
	deliveryTime = 90 * time.Second
)

// The reasons why a file waits.
var (
	ErrDiffer = errors.New("the controllers have different files, and the leader's may be the older one; give all of them the same file")
	ErrBehind = errors.New("the leader's file may be older than the one that was applied last; update it, or check it with apiproxy reload --dry-run and apply it with apiproxy reload")
)

// Agreement remembers since when all controllers have had the same file.
type Agreement struct {
	file  string
	since time.Time
}

// Check returns nil if the leader's own file may replace last, from which it differs.
func (a *Agreement) Check(now time.Time, cause Cause, last string, own Copy, others []Copy) error {
	if own.Seen == last {
		return nil
	}
	all := []Copy{own}
	for _, other := range others {
		if other.File != own.File {
			*a = Agreement{}
			return ErrDiffer
		}
		all = append(all, other)
	}
	if a.file != own.File {
		*a = Agreement{file: own.File, since: now}
	}
	sawEdit := slices.ContainsFunc(all, func(c Copy) bool { return c.Seen == last })
	if sawEdit || cause == Command || likelyEdit(all, cause, now.Sub(a.since)) {
		return nil
	}
	return ErrBehind
}

// likelyEdit decides for controllers of which none has had the last file. The one that applied it
// may only be restarting, so their agreement alone proves nothing.
func likelyEdit(all []Copy, cause Cause, agreed time.Duration) bool {
	changed := slices.ContainsFunc(all, Copy.changed)
	replaced := len(all) > 1 && slices.ContainsFunc(all, func(c Copy) bool { return c.Assumed })
	behind := slices.ContainsFunc(all, Copy.behind)
	switch {
	case !changed && !replaced:
		return false
	case cause == Signal:
		return changed || !behind
	case behind:
		return agreed >= deliveryTime
	}
	return agreed >= announceTime
}
