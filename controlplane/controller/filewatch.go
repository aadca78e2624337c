package controller

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"apiproxy.internal/controlplane/controller/internal/filesync"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/config"
)

const (
	// Files are polled by content, which also works through swapped links and on network volumes.
	pollFileEvery = time.Second
	// stableAfter keeps a file that is being written from counting as an edit.
	stableAfter = 3 * pollFileEvery / 2
	// retryFileEvery is the pause before an edit that waits is tried again.
	retryFileEvery = 3 * time.Second
	// recheckFileEvery is that pause where only the status depends on it.
	recheckFileEvery = time.Minute
)

// fileVersion is the result of one call of the source.
type fileVersion struct {
	stamp    string // of the bytes on disk; empty if they changed while the source read them
	doc      *config.Document
	file     config.File // doc.File(), which takes as long as parsing
	warnings []config.Problem
	err      error
	seed     seedFile // empty after an error
}

// stampFiles is cheap compared with parsing them.
func (p *process) stampFiles() string {
	var stamp strings.Builder
	for _, path := range p.options.SourceFiles {
		data, err := config.ReadFile(path)
		if err != nil {
			data = []byte(err.Error())
		}
		stamp.WriteString(fingerprint(data))
	}
	return stamp.String()
}

// readFile calls the source and keeps the result.
func (p *process) readFile() *fileVersion {
	v := &fileVersion{stamp: p.stampFiles()}
	v.doc, v.warnings, v.err = p.options.Source()
	if p.stampFiles() != v.stamp {
		v.stamp = ""
	}
	if v.err == nil {
		v.file = v.doc.File()
		v.seed = seedFile{File: fingerprint(v.file), Watched: p.options.WatchConfig}
		p.binding.Trust(v.doc)
	}
	p.file.Store(v)
	return v
}

// stableFile returns nil while the file is changing. The caller holds applyingFile.
func (p *process) stableFile() *fileVersion {
	stamp := p.stampFiles()
	if stamp != p.stamp {
		p.stamp = stamp
		p.stampedAt = time.Now()
	}
	if time.Since(p.stampedAt) < stableAfter {
		return nil
	}
	v := p.file.Load()
	if v.stamp == stamp {
		return v
	}
	v = p.readFile()
	if v.stamp != stamp {
		return nil
	}
	return v
}

// pollFile calls look regularly until ctx ends.
func pollFile(ctx context.Context, look func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pollFileEvery):
			look()
		}
	}
}

// followFile remembers a follower's file once the leader has applied the same one. After a
// takeover, that tells a revert from a file that is behind.
func (c *Controller) followFile(ctx context.Context, store *configstore.Store) {
	c.applyingFile.Lock()
	defer c.applyingFile.Unlock()
	v := c.stableFile()
	if v == nil {
		v = c.file.Load() // SIGHUP may have read it. A half-written file never equals the applied one.
	}
	if v.err != nil || v.seed == *c.lastSeed.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	last, err := store.LastFile(ctx)
	if err == nil && fingerprint(last) == v.seed.File {
		c.saveSeed(v.seed)
	}
}

// checkFile applies a stable edit, and retries one that waits, for example for older nodes.
// Without WatchConfig it only keeps the status true.
func (c *Controller) checkFile(ctx context.Context, cause filesync.Cause) {
	c.applyingFile.Lock()
	defer c.applyingFile.Unlock()
	v := c.stableFile()
	if v == nil || c.isApplied(v) {
		return
	}
	pause := recheckFileEvery
	if c.options.WatchConfig {
		pause = retryFileEvery
	}
	if v == c.triedFile && time.Since(c.triedAt) < pause {
		return
	}
	c.triedFile = v
	c.triedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	if !c.options.WatchConfig {
		c.showEdit(ctx, v)
		return
	}
	result, err := c.applyVersion(ctx, v, cause)
	if err != nil {
		return // The status and the log tell of it.
	}
	_, _ = c.reloadKeys(result) // The node logs a failure.
}

// isApplied reports whether v has nothing new. A changed key shows only in the stamp.
func (c *Controller) isApplied(v *fileVersion) bool {
	if c.appliedFile == nil || v.seed != c.appliedFile.seed {
		return false
	}
	return c.options.ReloadKeys == nil || v.stamp == c.appliedFile.stamp
}

// showEdit says in the status what a reload would find.
func (c *Controller) showEdit(ctx context.Context, v *fileVersion) {
	edit, result, err := c.previewEdit(ctx, v, filesync.Watch)
	if errors.Is(err, kv.ErrUnavailable) {
		return // That is reported elsewhere, and says nothing about the file.
	}
	c.appliedFile = nil
	if errors.Is(err, errFileUnknown) {
		_ = c.skipUnknownEdit(ctx, v) // After an error, a later poll tries again.
		return
	}
	if err != nil || len(result.Changes) > 0 {
		c.setFileProblem(cmp.Or(err, errFileWaits))
		return
	}
	c.fileProblem.Store(nil)
	if edit == nil {
		c.appliedFile = v
		c.saveSeed(v.seed)
	}
}

// startFile applies the file at the start of a lead, and later, as far as the options ask for it.
func (c *Controller) startFile(ctx context.Context) {
	if c.options.ApplyFileAtStart && c.appliedFile == nil { // Applying it would end the notice of skipUnknownEdit.
		_, _ = c.applyFile(ctx, filesync.Start) // The published configuration stays in force.
	}
	if !c.options.WatchConfig && len(c.options.SourceFiles) == 0 {
		return
	}
	// An edit may wait for the nodes' first reports, which must not delay a takeover.
	c.begin(func() {
		c.checkFile(c.running, filesync.Start)
		pollFile(c.running, func() { c.checkFile(c.running, filesync.Watch) })
	})
}

// ownCopy is what this controller tells the others of its file.
func (p *process) ownCopy(v *fileVersion) filesync.Copy {
	seen := p.lastSeed.Load()
	own := filesync.Copy{File: v.seed.File, Seen: seen.File, Assumed: seen.Assumed}
	if v.err != nil {
		own.File = "invalid"
	}
	return own
}

// checkRollout keeps a leader whose file is behind the others' from undoing their edit.
func (c *Controller) checkRollout(ctx context.Context, v *fileVersion, last config.File, cause filesync.Cause) error {
	if !c.options.several() {
		return nil
	}
	followers, err := c.followers(ctx)
	if err != nil {
		return err
	}
	var others []filesync.Copy
	for _, f := range followers {
		others = append(others, f.File)
	}
	return c.agreement.Check(time.Now(), cause, fingerprint(last), c.ownCopy(v), others)
}
