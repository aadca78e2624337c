package configstore

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// encodePresets returns the records of a document that has size bytes. They give way to a document
// that fills the message, because older releases have accepted such a one.
func encodePresets(doc *config.Document, size int) json.RawMessage {
	records, err := json.Marshal(doc.Presets())
	if err != nil || size+len(records) > config.MaxSize {
		return json.RawMessage("[]")
	}
	return records
}

// decodePresets takes damaged records for none, so that the document still comes into force.
func decodePresets(m wire.ConfigEntry) (records []config.PresetRecord) {
	if json.Unmarshal(m.Presets, &records) != nil {
		return nil
	}
	return records
}

// recoveredPresets are the records of a revision that an older release has published without any.
type recoveredPresets struct {
	revision uint64
	records  []config.PresetRecord
}

// recoverPresets finds the last records from before a downgrade. They still hold for the providers
// that have not changed since, and the next revision stores them again.
func (s *Store) recoverPresets(ctx context.Context) error {
	held := s.copy.held()
	if held.Revision == 0 || held.Presets != nil {
		return nil
	}
	entries, err := s.history(ctx, !s.Named())
	if err != nil {
		return err
	}
	for _, m := range slices.Backward(entries) {
		if m.Presets != nil {
			s.recovered = recoveredPresets{revision: held.Revision, records: unchangedPresets(m, held.ConfigEntry)}
			break
		}
	}
	return nil
}

// unchangedPresets returns the records of one revision for the providers that a later one has too.
func unchangedPresets(earlier, later wire.ConfigEntry) []config.PresetRecord {
	before, err := published(earlier)
	if err != nil {
		return nil
	}
	after, err := published(later)
	if err != nil {
		return nil
	}
	records := before.Config.Presets()
	for i, r := range records {
		records[i].Providers = slices.DeleteFunc(r.Providers, func(name string) bool {
			return !reflect.DeepEqual(before.Config.Providers[name], after.Config.Providers[name])
		})
	}
	return records
}

func (s *Store) withRecoveredRecords(p document.Published) document.Published {
	if p.Revision == s.recovered.revision {
		p.Config = p.Config.WithPresets(s.recovered.records)
	}
	if p.Revision == s.replayed.revision {
		p.Config = p.Config.WithCommands(s.replayed.record)
	}
	return p
}
