// Package restored notices that a data directory is a copy, as after the restore of a backup.
//
// Each start writes a new file that holds its own identity in the file system. A copy of that file has
// another identity. A snapshot of the whole file system keeps it, and is not noticed.
package restored

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"apiproxy.internal/shared/files/durable"
)

const fileName = "origin.json"

type record struct {
	Identity   string    `json:"identity"`
	RestoredAt time.Time `json:"restored_at,omitzero"`
}

// Check returns when a start has last found the directory to be a copy, or the zero time. The result
// is valid even with an error, which says that the next start may not know it.
func Check(dir string, now time.Time) (restoredAt time.Time, err error) {
	path := filepath.Join(dir, fileName)
	var before record
	text, err := os.ReadFile(path)
	if err == nil && json.Unmarshal(text, &before) == nil {
		restoredAt = before.RestoredAt
		found, err := identity(path)
		if err == nil && found != before.Identity {
			restoredAt = now.UTC().Truncate(time.Millisecond)
		}
	}
	return restoredAt, write(path, restoredAt)
}

// Mark makes later starts report a restore at the given time.
func Mark(dir string, at time.Time) error { return write(filepath.Join(dir, fileName), at) }

func write(path string, restoredAt time.Time) error {
	err := os.MkdirAll(filepath.Dir(path), 0o750)
	if err != nil {
		return err
	}
	unfinished, err := durable.Prepare(path, nil, 0o640)
	if err != nil {
		return err
	}
	err = fill(unfinished, restoredAt)
	if err != nil {
		return errors.Join(err, os.Remove(unfinished))
	}
	return durable.Commit(unfinished, path)
}

// fill writes the record into an existing file, whose identity a rename keeps.
func fill(path string, restoredAt time.Time) error {
	own, err := identity(path)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = json.NewEncoder(file).Encode(record{Identity: own, RestoredAt: restoredAt})
	return errors.Join(err, file.Sync(), file.Close())
}
