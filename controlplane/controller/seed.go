package controller

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"apiproxy.internal/controlplane/controller/internal/filesync"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/wire"
)

// fileAuthor is the author of revisions that a reload has published.
const fileAuthor = configstore.FileAuthor

// seedFile remembers this controller's own file as it was last taken into account. It tells an
// edit from a file that is only behind those of other controllers.
type seedFile struct {
	// File is the digest of the config.File, which no release changes. Releases up to 0.4.0 left it empty.
	File string `json:"file,omitempty"`
	// Assumed says that nothing was stored, so the file was taken as it was found.
	Assumed bool `json:"assumed,omitempty"`
	// Watched says that edits have been watched since then, so none of them is a forgotten one.
	Watched bool `json:"watched,omitempty"`
}

const seedFormat = 1

func (p *process) seedPath() string { return filepath.Join(p.options.DataDir, "seed.json") }

// loadSeed finds what counts as read at the start. A file that was edited while the process
// was stopped does not.
func (p *process) loadSeed(found *fileVersion) error {
	var last seedFile
	err := durable.Read(p.seedPath(), &last, seedFormat)
	if errors.Is(err, durable.ErrNewerFormat) {
		return err
	}
	if err != nil {
		last = found.seed
		last.Assumed = true
	}
	last.Watched = last.Watched && err == nil && p.options.WatchConfig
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

// confirmWatching lets later edits apply unasked. The caller holds applyingFile.
func (p *process) confirmWatching() {
	seen := *p.lastSeed.Load()
	if p.options.WatchConfig && !seen.Watched {
		seen.Watched = true
		p.saveSeed(seen)
	}
}

// joinWatching spares a controller with a new disk the first reload, if the cluster has had it.
func (p *process) joinWatching(leader peerEntry) {
	seen := p.lastSeed.Load()
	if !leader.Watched || !seen.Assumed || seen.Watched {
		return
	}
	p.applyingFile.Lock()
	defer p.applyingFile.Unlock()
	p.confirmWatching()
}

// seedReason is the reason of the first revision.
const seedReason = "first configuration"

const fileUnchanged = "the configuration file has not changed since it was last read"

// errFileWaits is the status of an edit that nobody has asked to apply yet.
var errFileWaits = errors.New("the file was edited since it was last read; check the edit with apiproxy reload --dry-run, and apply it with apiproxy reload")

// errFileUnknown is the status when the last file is lost or unreadable. Applying the whole file instead would undo
// changes made through the API, and bring back removed tokens.
var errFileUnknown = fmt.Errorf("the file differs from the configuration in force, and %w, so earlier edits "+
	"cannot be found; compare with apiproxy config diff -f FILE, and repeat them as commands. apiproxy reload ends this notice", config.ErrUnknownBefore)

// seed publishes the configuration of the source if nothing has been published.
// Later an edited source is only reported.
func (c *Controller) seed(ctx context.Context) error {
	last, _ := c.store.LastFile(ctx) // After an error it is that of the file copy.
	c.drift.setFile(last, nil)
	v := c.readFile()
	if v.err != nil {
		return c.leadWithoutFile(ctx, v.err)
	}
	for _, p := range v.warnings {
		c.log.Warn("configuration", "path", p.Path, "problem", p.Message, "remedy", p.Remedy)
	}
	if err := c.checkFirstStart(ctx, v.doc); err != nil {
		return err
	}
	seeded, differs, err := c.store.Seed(ctx, v.doc, configstore.Change{Author: wire.ControllerAuthor, Reason: seedReason})
	if err != nil {
		return err
	}
	c.seeded = seeded
	if seeded {
		c.log.Info("the first configuration is published")
	}
	err = c.noteFile(ctx, v, len(differs) == 0 && v.doc.MissingProviders() == nil)
	if err != nil { // A full disk must not keep a controller from leading.
		c.log.Warn("the configuration file cannot be compared with the last one", "error", err.Error())
	}
	return nil
}

// checkFirstStart refuses a first configuration with a key in a URL, or whose restrictions a caller can escape.
// An empty store may also be a lost one. Its nodes then bring the configuration back, which needs a controller that leads.
func (c *Controller) checkFirstStart(ctx context.Context, doc *config.Document) error {
	refusal := cmp.Or(config.KeysInURLs(nil, doc), config.EscapableRestrictions(nil, doc))
	if refusal == nil || c.options.HasRunBefore {
		return nil
	}
	if _, err := c.store.Current(ctx); !errors.Is(err, configstore.ErrNone) {
		return err
	}
	if c.options.ApplyFileAtStart { // Its only node starts afterwards.
		return refusal
	}
	waiting, cancel := context.WithTimeout(ctx, reconnectTime)
	defer cancel()
	if c.broker.AwaitConfiguredNode(waiting) {
		return nil
	}
	return refusal
}

// leadWithoutFile returns the error of the source, unless the published configuration will do:
// where edits apply unasked, and at a takeover, which a half-written file must not prevent.
func (c *Controller) leadWithoutFile(ctx context.Context, problem error) error {
	if c.options.LeadsOnce && !c.options.appliesUnasked() {
		return problem
	}
	_, err := c.store.Current(ctx)
	if errors.Is(err, configstore.ErrNone) {
		return problem
	}
	c.setFileProblem(problem)
	return err
}

// noteFile finds out at the start of a lead whether an edit of the file waits.
func (c *Controller) noteFile(ctx context.Context, v *fileVersion, inForce bool) error {
	last, err := c.store.LastFile(ctx)
	if err != nil {
		return err
	}
	if last == nil && c.lastSeed.Load().Assumed && !inForce {
		return c.skipUnknownEdit(ctx, v)
	}
	edit, err := c.pendingEdit(ctx, v, filesync.Start)
	if fileWaits(err) {
		c.setFileProblem(err)
		return nil
	}
	if err != nil {
		return err
	}
	if edit == nil {
		c.log.Info(fileUnchanged)
		return c.markRead(ctx, v)
	}
	current, err := c.store.Current(ctx)
	if err != nil {
		return err
	}
	merged, err := edit.Apply(current.Config)
	if inForce || (err == nil && merged.Document.Equal(current.Config)) {
		return c.markRead(ctx, v)
	}
	if errors.Is(err, config.ErrUnknownBefore) {
		return c.skipUnknownEdit(ctx, v)
	}
	if !c.options.appliesUnasked() {
		c.setFileProblem(cmp.Or(err, errFileWaits))
		c.log.Warn("an edit of the configuration file differs from what is published and is ignored; apiproxy reload publishes it")
	}
	return nil
}
