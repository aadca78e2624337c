package controller

import (
	"context"
	"errors"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/config"
)

// accommodate publishes the configuration again without the catalog's newer settings if these
// alone make an older node refuse it. The seed is published before any node is known, and a
// node may be rolled back.
func (c *Controller) accommodate() {
	var revision uint64
	level := 0
	c.ask(func(l *leader.Leader, _ time.Time) { revision, level = l.Revision(), l.RefusingSchema() })
	seen := [2]uint64{revision, uint64(level)}
	if level == 0 || seen == c.accommodated {
		return
	}
	ctx, cancel := context.WithTimeout(c.running, storeTime)
	defer cancel()
	needed := errors.New("the operator has asked for settings that the node cannot read")
	change := configstore.Change{Author: "compatibility", Reason: "built-in settings are left out for an older node"}
	_, err := c.backend.Publish(ctx, change, func(now document.Published) (*config.Document, error) {
		doc, withheld := now.Config.WithBuiltInsFor(level)
		if len(withheld) == 0 || len(doc.Compatibility(level).Unreadable) > 0 {
			return nil, needed
		}
		c.log.Warn("built-in settings are left out for an older node; run apiproxy config adopt after the upgrade", "settings", withheld)
		return doc, nil
	})
	if err == nil || errors.Is(err, needed) {
		c.accommodated = seen
	}
}
