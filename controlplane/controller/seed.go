package controller

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/durable"
	"apiproxy.internal/shared/wire"
)

// fileAuthor is the author of revisions that a reload has published.
const fileAuthor = "file"

// seedFile remembers the configuration file as it was last taken into account. SIGHUP is also
// sent for tokens and certificates, and must not revert what was changed through the API.
type seedFile struct {
	Digest string `json:"digest"`
	// Release is the program's version: another one may have other defaults and built-in plans.
	Release string `json:"release"`
}

const seedFormat = 1

func (p *process) seedPath() string { return filepath.Join(p.options.DataDir, "seed.json") }

func (p *process) describeSeed(doc *config.Document) seedFile {
	return seedFile{Digest: fingerprint(doc.PublishedJSON()), Release: p.options.Version}
}

// loadSeed finds what counts as read at the start. A file that was edited while the process
// was stopped does not.
func (p *process) loadSeed(doc *config.Document) error {
	var last seedFile
	err := durable.Read(p.seedPath(), &last, seedFormat)
	if errors.Is(err, durable.ErrNewerFormat) {
		return err
	}
	if err != nil || last.Release != p.options.Version {
		last = p.describeSeed(doc)
	}
	p.lastSeed.Store(&last)
	return nil
}

func (p *process) saveSeed(last seedFile) {
	p.lastSeed.Store(&last)
	text, err := durable.Marshal(last, seedFormat)
	if before, _ := os.ReadFile(p.seedPath()); err == nil && !bytes.Equal(before, text) {
		err = durable.Write(p.seedPath(), text, 0o640)
	}
	if err != nil {
		_ = os.Remove(p.seedPath()) // then the next start takes the file as read
		p.log.Warn("cannot record that the configuration file was read; check --data-dir", "error", err.Error())
	}
}

// seed publishes the configuration of the source if nothing has been published.
// Later a source that differs only gets a line in the log.
func (c *Controller) seed(ctx context.Context) error {
	doc, warnings, err := c.options.Source()
	if err != nil {
		return err
	}
	for _, p := range warnings {
		c.log.Warn("configuration", "path", p.Path, "problem", p.Message, "remedy", p.Remedy)
	}
	seeded, differs, err := c.store.Seed(ctx, doc, configstore.Change{Author: wire.ControllerAuthor, Reason: "first configuration"})
	if err != nil {
		return err
	}
	last := *c.lastSeed.Load()
	switch {
	case len(differs) == 0:
		last = c.describeSeed(doc)
	case last == c.describeSeed(doc):
		c.log.Warn("the configuration file differs from what is published and is ignored; apiproxy config apply publishes it",
			"caution", "that undoes changes made at run time; try --dry-run first", "differences", fmt.Sprint(differs))
	default:
		c.log.Warn("the configuration file differs from what is published and is ignored; SIGHUP publishes it", "differences", fmt.Sprint(differs))
	}
	if seeded {
		c.log.Info("the first configuration is published")
	}
	c.saveSeed(last)
	return nil
}

// publishFile publishes the configuration file if it has changed since it was last read, here
// or by another controller.
func (c *Controller) publishFile(ctx context.Context, doc *config.Document) error {
	read := c.describeSeed(doc)
	if read == *c.lastSeed.Load() || c.wasLastFile(ctx, doc) {
		c.saveSeed(read)
		c.log.Info("the configuration file has not changed since it was last read and is not published; apiproxy config apply publishes any file")
		return nil
	}
	unchanged := errors.New("unchanged")
	var removed []string
	p, err := c.backend.Publish(ctx, configstore.Change{Author: fileAuthor, Reason: "reload"}, func(now document.Published) (*config.Document, error) {
		if now.Config != nil && now.Config.Equal(doc) {
			return nil, unchanged
		}
		removed = removedCallers(now.Config, doc)
		if len(removed) > 0 && len(doc.Callers) == 0 {
			return nil, errNoCallers
		}
		return doc, nil
	})
	if err == nil && len(removed) > 0 {
		c.log.Warn("the configuration file lacks callers that were in force, so they are removed; apiproxy config restore brings them back", "callers", removed, "revision_before", p.Revision-1)
	}
	if err == nil {
		c.audits.Add(httpapi.Audit{Time: p.Time, Author: p.Author, Method: "SIGHUP", Path: "/api/v1/config", Result: "published", Status: http.StatusOK, Revision: p.Revision, Reason: p.Reason})
	} else if !errors.Is(err, unchanged) {
		return err
	}
	c.saveSeed(read)
	return nil
}

// errNoCallers stops a file that has never heard of the callers added through the API: it would
// end all budgets, and send the tokens to the providers.
var errNoCallers = errors.New("the configuration file has no callers and would remove all that are in force; " +
	"copy them into it from apiproxy config get, or remove them with apiproxy config apply --remove-callers")

// removedCallers are the names that only before has, which may be nil.
func removedCallers(before, after *config.Document) []string {
	if before == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(before.Callers)), func(name string) bool { return after.Callers[name] != nil })
}

// wasLastFile reports whether doc is what the latest reload of any controller has published.
func (c *Controller) wasLastFile(ctx context.Context, doc *config.Document) bool {
	if !c.options.several() {
		return false
	}
	history, _ := c.store.History(ctx) // without the store nothing is published anyway
	i := slices.IndexFunc(history, func(p document.Published) bool { return p.Author == fileAuthor })
	if i < 0 {
		return false
	}
	p, err := c.store.Revision(ctx, history[i].Revision)
	return err == nil && p.Config.Equal(doc)
}
