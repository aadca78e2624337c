package configstore

import (
	"bytes"
	"errors"
	"fmt"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// parsed is the result of parsing the text of an entry. It never changes.
type parsed struct {
	text     []byte
	doc      *config.Document
	warnings []config.Problem
	err      error
}

func parse(text []byte) *parsed {
	doc, warnings, err := config.ParsePublished(text)
	return &parsed{text: bytes.Clone(text), doc: doc, warnings: warnings, err: err}
}

// published is what an entry publishes: the error of one that must not come into
// force says why.
func published(m wire.ConfigEntry) (document.Published, error) { return parse(m.Config).published(m) }

// publishedNewest is published for the newest entry, which nearly every request reads. The cache compares
// the texts, because a revision number can come back with another document after a restore.
func (s *Store) publishedNewest(m wire.ConfigEntry) (document.Published, error) {
	p := s.lastParsed.Load()
	if p == nil || !bytes.Equal(p.text, m.Config) {
		p = parse(m.Config)
		s.lastParsed.Store(p)
	}
	return p.published(m)
}

// published adds the rest of the entry to a shallow copy of the document.
func (p *parsed) published(m wire.ConfigEntry) (document.Published, error) {
	if p.err != nil {
		return document.Published{}, fmt.Errorf("revision %d: not a valid configuration: %w", m.Revision, p.err)
	}
	if m.Revision == 0 || m.Revision > config.MaxRevision {
		return document.Published{}, errors.New("the configuration has an invalid revision number")
	}
	doc := p.doc.WithPresets(config.DecodePresets(m.Presets)).WithCommands(decodeCommands(m))
	doc.Revision = m.Revision
	return document.Published{Revision: m.Revision, Time: m.Time, Author: m.Author, Reason: m.Reason, Config: doc, Warnings: p.warnings}, nil
}
