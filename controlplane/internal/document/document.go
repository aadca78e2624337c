// Package document has the revisions of the configuration: what is known of one, how two
// documents differ, and what a merge patch makes of one. It is pure.
package document

import (
	"time"

	"apiproxy.internal/shared/config"
)

// Published is a revision of the configuration; number 0 = there is none.
type Published struct {
	Revision uint64
	Time     time.Time
	Author   string
	Reason   string
	Config   *config.Document // has the number, too; shared: nobody changes it; nil in lists
	// Warnings are those of parsing Config, if it was read from the store. They are shared too.
	Warnings []config.Problem
	// Copied: the store could not be asked, and this is a copy of what it had. There may be
	// a newer one.
	Copied bool
}
