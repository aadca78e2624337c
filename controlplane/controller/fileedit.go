package controller

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// What makes a controller apply its file. The audit shows it as the method.
const (
	bySignal = "SIGHUP"
	byStart  = "START"
)

const (
	maxFileProblem = 300 // bytes in the status
	maxNamedPaths  = 20  // in the audit
)

// applyFile reads the configuration file and publishes what was edited in it. If that fails,
// nothing changes, and the status and the audit say why.
func (c *Controller) applyFile(ctx context.Context, cause string) error {
	c.applyingFile.Lock()
	defer c.applyingFile.Unlock()
	doc, _, err := c.options.Source()
	if err == nil {
		err = c.publishEdit(ctx, doc, cause)
	}
	if err == nil {
		c.fileProblem.Store(nil)
		return nil
	}
	reason := c.setFileProblem(err)
	c.audits.Add(httpapi.Audit{Time: time.Now().UTC(), Author: fileAuthor, Method: cause, Path: "/api/v1/config", Result: "refused", Status: http.StatusBadRequest, Reason: reason})
	return err
}

// setFileProblem shows the beginning of err in the status, and returns that text.
func (c *Controller) setFileProblem(err error) string {
	text := err.Error()
	if problems, ok := errors.AsType[config.Problems](err); ok && len(problems) > 0 {
		text = problems[0].Error()
	}
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxFileProblem {
		text = strings.ToValidUTF8(text[:maxFileProblem], "") + "..."
	}
	c.fileProblem.Store(&text)
	return text
}

// pendingEdit returns the edit that doc is; nil if the file counts as read.
func (c *Controller) pendingEdit(ctx context.Context, doc *config.Document) (*config.FileEdit, error) {
	last, err := c.store.LastFile(ctx)
	if err != nil {
		return nil, err
	}
	edit := &config.FileEdit{Before: last, After: doc.File()}
	seen, read := *c.lastSeed.Load(), c.describeSeed(doc)
	unchangedHere := seen.File == read.File || seen.File == "" && seen.Digest == read.Digest
	if last != nil {
		// A controller whose file is behind the others' must not undo their edit.
		if bytes.Equal(last, edit.After) || unchangedHere && c.options.several() {
			c.saveSeed(read)
			return nil, nil
		}
		edit.Published = c.publishedFromFile(ctx) // This release may be unable to read the last file.
		return edit, nil
	}
	// An older release has led until now. Its digest also differs if only the defaults do.
	edit.Published = c.publishedFromFile(ctx)
	if unchangedHere || edit.Published == nil && seen.Release != read.Release {
		return nil, c.markRead(ctx, doc)
	}
	return edit, nil
}

// publishedFromFile is the newest revision that was made from a file; nil if none is kept.
func (c *Controller) publishedFromFile(ctx context.Context) *config.Document {
	history, _ := c.store.History(ctx) // Without the store nothing is published anyway.
	i := slices.IndexFunc(history, func(p document.Published) bool {
		return p.Author == fileAuthor || p.Author == wire.ControllerAuthor && p.Reason == seedReason
	})
	if i < 0 {
		return nil
	}
	p, _ := c.store.Revision(ctx, history[i].Revision) // It has no document after an error.
	return p.Config
}

// markRead makes doc the file with which the next edit is compared.
func (c *Controller) markRead(ctx context.Context, doc *config.Document) error {
	err := c.store.SetLastFile(ctx, doc.File())
	if err != nil {
		return fmt.Errorf("cannot record that the configuration file was read: %w", err)
	}
	c.saveSeed(c.describeSeed(doc))
	return nil
}

// publishEdit merges the edit into the configuration in force. The file counts as read only
// afterwards: after a crash in between, the same edit is made again and changes nothing.
func (c *Controller) publishEdit(ctx context.Context, doc *config.Document, cause string) error {
	edit, err := c.pendingEdit(ctx, doc)
	if err != nil {
		return err
	}
	if edit == nil {
		c.log.Info(fileUnchanged)
		return nil
	}
	unchanged := errors.New("unchanged")
	var merged config.MergedEdit
	p, err := c.backend.Publish(ctx, configstore.Change{Author: fileAuthor, Reason: "reload"}, func(now document.Published) (_ *config.Document, err error) {
		if now.Config == nil {
			return doc, nil
		}
		merged, err = edit.Apply(now.Config)
		if err == nil && document.Same(merged.Document, now.Config) {
			return nil, unchanged
		}
		return merged.Document, err
	})
	if err != nil && !errors.Is(err, unchanged) {
		return err
	}
	if err == nil {
		c.reportEdit(p, merged, cause)
	}
	return c.markRead(ctx, doc)
}

// reportEdit names paths but no values: somebody may have put a secret in the wrong field.
func (c *Controller) reportEdit(p document.Published, merged config.MergedEdit, cause string) {
	reason := p.Reason
	if len(merged.Conflicts) > 0 {
		reason += "; the file overrides changes made through the API: " + namePaths(merged.Conflicts)
	}
	if len(merged.Removed) > 0 {
		reason += "; the file removes " + namePaths(merged.Removed)
	}
	if reason != p.Reason {
		c.log.Warn("the edit of the configuration file overrides or removes settings; apiproxy config restore brings them back",
			"overridden", namePaths(merged.Conflicts), "removed", namePaths(merged.Removed), "revision_before", p.Revision-1)
	}
	for _, w := range merged.Warnings {
		c.log.Warn("configuration", "path", w.Path, "problem", w.Message, "remedy", w.Remedy)
	}
	c.audits.Add(httpapi.Audit{Time: p.Time, Author: p.Author, Method: cause, Path: "/api/v1/config", Result: "published", Status: http.StatusOK, Revision: p.Revision, Reason: reason})
}

func namePaths(paths []string) string {
	if len(paths) > maxNamedPaths {
		return fmt.Sprintf("%s and %d more", namePaths(paths[:maxNamedPaths]), len(paths)-maxNamedPaths)
	}
	return strings.Join(paths, ", ")
}
