package configstore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// tries is how often an edit is made again because somebody else was faster. Only
// another controller can be.
const tries = 50

// lookTime is for finding out what became of a write that was not answered.
const lookTime = 2 * time.Second

// Publish makes what edit returns the next revision, all or nothing. Edit gets the
// current revision, zero if there is none, and must not change its document; it
// may be called several times, and its error is Publish's. A document that does not
// fit is refused with config.ErrTooLarge. The new revision is in the store and in the
// file copy when Publish returns it.
func (s *Store) Publish(ctx context.Context, change Change, edit func(current document.Published) (*config.Document, error)) (document.Published, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	for range tries {
		now, err := s.newest(ctx)
		if err != nil {
			return document.Published{}, err
		}
		if change.repair && now.damage == nil && now.Revision > 0 {
			return now.Published, nil
		}
		doc, err := edit(now.Published)
		if err != nil {
			return document.Published{}, err
		}
		done, err := s.publish(ctx, now, doc, change)
		if !errors.Is(err, kv.ErrConflict) {
			return done, err
		}
	}
	return document.Published{}, fmt.Errorf("configstore: gave up after %d conflicting changes: %w", tries, kv.ErrConflict)
}

func (s *Store) publish(ctx context.Context, now found, doc *config.Document, change Change) (document.Published, error) {
	if err := doc.Fits(); err != nil && !change.again {
		return document.Published{}, fmt.Errorf("configstore: %w", err)
	}
	if err := doc.MissingProviders(); err != nil {
		return document.Published{}, fmt.Errorf("the first configuration must define all its providers:\n%w", err)
	}
	next := *doc
	next.Revision = s.next()
	entry := wire.ConfigEntry{
		Head: wire.Head{V: next.Format()}, Revision: next.Revision, Time: s.opts.Now().UTC().Round(0),
		Author: clean(change.Author), Reason: clean(change.Reason), Config: next.PublishedJSON(),
	}
	entry.Presets = encodePresets(&next, len(entry.Config))
	record := nextCommands(now, doc, entry, change)
	entry.Commands, _ = json.Marshal(record) // Lists of strings always encode.
	value := wire.EncodeAt(wire.ConfigBucket, wire.ConfigKey, entry)
	if _, err := s.publishedNewest(entry); err != nil {
		return document.Published{}, fmt.Errorf("configstore: the new revision failed validation: %w", err)
	}
	err := s.write(func(c *copied) { c.ConfigEntry = entry }, func() error {
		_, err := s.opts.Bucket.Update(ctx, wire.ConfigKey, value, now.seq)
		if errors.Is(err, kv.ErrUnavailable) {
			return s.wasWritten(value, err)
		}
		return err
	})
	if err != nil {
		return document.Published{}, fmt.Errorf("configstore: cannot publish: %w", err)
	}
	s.seen(entry.Revision)
	p := document.Published{Revision: entry.Revision, Time: entry.Time, Author: entry.Author, Reason: entry.Reason, Config: next.WithCommands(record)}
	if s.opts.OnOwnRevision != nil && !change.FromAPI && !change.FromFile {
		s.opts.OnOwnRevision(now.Config, p)
	}
	return p, nil
}

// next is 1 + the highest revision known.
func (s *Store) next() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.highest + 1
}

// wasWritten looks whether a write that was not answered was made.
func (s *Store) wasWritten(value []byte, cause error) error {
	ctx, cancel := context.WithTimeout(context.Background(), lookTime)
	defer cancel()
	entries, err := s.opts.Bucket.History(ctx, wire.ConfigKey)
	if err == nil {
		for _, e := range entries {
			if bytes.Equal(e.Value, value) {
				return nil
			}
		}
	}
	return fmt.Errorf("%w (%w)", ErrUnknown, cause)
}

// Raise publishes the current configuration again, as a higher revision than any
// that AtLeast has heard of. If it is that already, or there is none, Raise does
// nothing and returns false.
func (s *Store) Raise(ctx context.Context, reason string) (document.Published, bool, error) {
	p, err := s.Publish(ctx, Change{Author: wire.ControllerAuthor, Reason: reason, again: true}, func(now document.Published) (*config.Document, error) {
		if now.Revision == 0 || now.Revision+1 == s.next() {
			return nil, errEnough
		}
		return now.Config, nil
	})
	if errors.Is(err, errEnough) {
		return p, false, nil
	}
	return p, err == nil, err
}

// Recover publishes what a node runs in place of the revision over, unless that is not the
// current one any more.
func (s *Store) Recover(ctx context.Context, over uint64, node string, entry wire.ConfigEntry) error {
	running, err := published(entry)
	if err != nil {
		return err
	}
	s.AtLeast(entry.Revision)
	change := Change{Author: wire.ControllerAuthor, Reason: fmt.Sprintf("recovered revision %d from node %s", entry.Revision, node), again: true}
	_, err = s.Publish(ctx, change, func(now document.Published) (*config.Document, error) {
		if now.Revision != over {
			return nil, kv.ErrConflict
		}
		return running.Config, nil
	})
	return err
}

var errEnough = errors.New("nothing to do")

// clean makes text fit for a log line and a table.
func clean(text string) string {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
	if len(text) > 256 {
		text = strings.ToValidUTF8(text[:256], "")
	}
	return text
}
