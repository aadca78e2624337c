package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"apiproxy.internal/shared/wire"
)

// earlierApplied is where earlier builds had applied.json. A controller in the same folder has its
// own copy of the configuration there, which reads the same.
const earlierApplied = "config.json"

// Applied passes the last published configuration to apply, and reports whether that succeeded.
// The only error is that a newer release wrote the file.
func (d *Dir) Applied(apply func(wire.ConfigEntry) error) (bool, error) {
	entry, err := d.readApplied()
	if err == nil {
		err = apply(entry)
	}
	if errors.Is(err, wire.ErrVersion) {
		return false, fmt.Errorf("%s: %w; run the newer release, or move the file away", d.pathOf(appliedFile), err)
	}
	if isDamage(err) {
		d.reportDamage(appliedFile, err)
	}
	return err == nil, nil
}

func (d *Dir) readApplied() (wire.ConfigEntry, error) {
	data, err := os.ReadFile(d.pathOf(appliedFile))
	if errors.Is(err, fs.ErrNotExist) {
		data, err = os.ReadFile(filepath.Join(d.path, earlierApplied))
	}
	if err != nil {
		return wire.ConfigEntry{}, err
	}
	return wire.Decode[wire.ConfigEntry](data)
}

// SaveApplied replaces the configuration.
func (d *Dir) SaveApplied(e wire.ConfigEntry) error { return d.saveBytes(appliedFile, wire.Encode(e)) }
