package controller

import (
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// hasLostCopy reports whether config.json is missing after damage. It looks at the files that were
// moved aside, so it also knows of damage that an earlier, failed start has found.
func hasLostCopy(dataDir string) bool {
	entries, _ := os.ReadDir(dataDir) // The configstore has just reported any failure.
	return !configstore.HasCopy(dataDir) && slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return strings.Contains(e.Name(), ".damaged-")
	})
}

// noteLostTotals has the status ask for the totals, as after a restore, if neither config.json nor
// the store has them. A configuration that has survived without any period shows that there were none.
func (c *Controller) noteLostTotals(storedTotals int, doc *config.Document) {
	hasPeriods := slices.ContainsFunc(doc.Windows(), func(w config.Window) bool { return w.Kind == config.Period })
	isLost := c.lostCopy && storedTotals == 0 && (hasPeriods || c.seeded)
	c.lostCopy = false
	if !isLost {
		return
	}
	c.store.ReportDamage(wire.PeriodsBucket, "*", errors.New("after damage, neither the store nor config.json has the totals"),
		"the totals that the nodes know, or 0; enter the provider's figures with apiproxy accounts used")
	c.restoredAt = time.Now().UTC().Truncate(time.Millisecond)
	if err := c.origin.Mark(c.restoredAt); err != nil {
		c.log.Warn("cannot write to the data directory, so a restart ends the warning of lost totals", "error", err.Error())
	}
}
