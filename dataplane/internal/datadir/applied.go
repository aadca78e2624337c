package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"apiproxy.internal/shared/wire"
)

// applied.json has the last published configuration, so that a node can restart without a controller.

// legacyAppliedName is the file's name in earlier builds. A controller in the same folder keeps its own
// copy under that name, in the same format.
const legacyAppliedName = "config.json"

// Applied passes the saved configuration to apply, and reports whether that succeeded. It returns an
// error only if a newer release wrote the file.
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
		data, err = os.ReadFile(filepath.Join(d.path, legacyAppliedName))
	}
	if err != nil {
		return wire.ConfigEntry{}, err
	}
	return wire.Decode[wire.ConfigEntry](data)
}

// SaveApplied replaces the configuration.
func (d *Dir) SaveApplied(e wire.ConfigEntry) error { return d.saveBytes(appliedFile, wire.Encode(e)) }
