package node

import (
	"errors"

	"apiproxy.internal/shared/durable"
)

// Format versions of the files in the data directory.
const (
	leasesFormat   = 1
	periodsFormat  = 1
	closuresFormat = 1
	resumeFormat   = 1
	standbyFormat  = 1
	slotsFormat    = 1
)

// checkFormats keeps a node from starting on, and then overwriting, files of a newer release.
func (n *Node) checkFormats() error {
	return errors.Join(
		durable.CheckFormat(n.leasePath(), leasesFormat),
		durable.CheckFormat(n.periodsPath(), periodsFormat),
		durable.CheckFormat(n.closuresPath(), closuresFormat),
		durable.CheckFormat(n.resumePath(), resumeFormat),
		durable.CheckFormat(n.standbyPath(), standbyFormat),
		durable.CheckFormat(n.slotsPath(), slotsFormat),
	)
}
