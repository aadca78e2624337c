package controller

import (
	"sync"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// drift compares the configuration in force with the file that was applied last. It does so once
// for each change, outside the leader's loop.
type drift struct {
	mu      sync.Mutex
	file    config.File
	current *config.Document
	compare func() *status.Drift // nil after a change
}

func (d *drift) setFile(file config.File) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.file = file
	d.compare = nil
}

func (d *drift) setCurrent(current *config.Document) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.current = current
	d.compare = nil
}

func (d *drift) status() *status.Drift {
	d.mu.Lock()
	if d.compare == nil {
		file, current := d.file, d.current
		d.compare = sync.OnceValue(func() *status.Drift { return findDrift(file, current) })
	}
	compare := d.compare
	d.mu.Unlock()
	return compare()
}

func findDrift(file config.File, current *config.Document) *status.Drift {
	if current == nil {
		return nil
	}
	written, err := current.ExpandFile(file)
	if err != nil {
		return nil
	}
	// What adopting would change comes from a newer catalog, not from a command.
	adopted := withNewestPresets(current, written)
	stays := map[string]bool{}
	for _, d := range document.Diff(written, adopted) {
		stays[d.Path] = true
	}
	var paths []string
	for _, d := range document.Diff(written, current) {
		if stays[d.Path] {
			paths = append(paths, d.Path)
		}
	}
	if len(paths) == 0 {
		return nil
	}
	shown := min(len(paths), maxNamedPaths)
	return &status.Drift{Paths: paths[:shown], More: len(paths) - shown}
}

// withNewestPresets adopts all that it can. Where a release has recorded no preset, the file names it.
func withNewestPresets(current, written *config.Document) *config.Document {
	adopted, _, err := document.Adopt(current, "", "")
	if err != nil {
		adopted = current
	}
	for name := range current.Providers {
		if current.PresetOf(name) != "" || written.PresetOf(name) == "" {
			continue
		}
		next, _, err := document.Adopt(adopted, name, written.PresetOf(name))
		if err == nil {
			adopted = next
		}
	}
	return adopted
}
