// Package restored notices that a data directory is a copy, as after the restore of a backup.
//
// A small file holds its own identity in the file system, and a copy of that file has another identity. The file is
// replaced at each start and stop, and with the totals. So a restore that skips unchanged files, as rsync does, still
// copies it. A snapshot of the whole file system keeps the identity, and is not noticed.
package restored

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"apiproxy.internal/shared/files/durable"
)

type record struct {
	Identity   string    `json:"identity"`
	RestoredAt time.Time `json:"restored_at,omitzero"`
	// RenewedAt is the time of the last Renew.
	RenewedAt time.Time `json:"renewed_at,omitzero"`
}

// Origin is the file of one process. It is safe for concurrent use.
type Origin struct {
	path string

	mu     sync.Mutex // It is held during writes.
	record record
}

// Check reads the file and replaces it. The result is valid even with an error, which says that the next start may not
// know it.
func Check(path string, now time.Time) (*Origin, error) {
	o := &Origin{path: path}
	text, err := os.ReadFile(path)
	if err == nil && json.Unmarshal(text, &o.record) == nil {
		found, err := identity(path)
		if err == nil && found != o.record.Identity {
			o.record.RestoredAt = now.UTC().Truncate(time.Millisecond)
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return o, err
	}
	return o, o.write(true)
}

// RestoredAt is when a start has last found the directory to be a copy, or the zero time.
func (o *Origin) RestoredAt() time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.record.RestoredAt
}

// BackupTime returns when the totals of a restored copy were last written. isRestored is false once they were
// written again, so a start that fails before that does not use up the restore.
func (o *Origin) BackupTime() (at time.Time, isRestored bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.record.RenewedAt, o.record.RenewedAt.Before(o.record.RestoredAt)
}

// Mark makes later starts report a restore at the given time.
func (o *Origin) Mark(at time.Time) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.record.RestoredAt = at
	return o.write(true)
}

// Renew replaces the file after the totals were written. It does not wait for the disk, and ignores a failure: neither
// an older file nor a damaged one looks like a restore.
func (o *Origin) Renew(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.record.RenewedAt = now.UTC()
	_ = o.write(false)
}

// write fills a new file, whose identity the rename keeps.
func (o *Origin) write(waitsForDisk bool) error {
	unfinished := o.path + ".new"
	_ = os.Remove(unfinished) // One from a crash may belong to another user, or have an identity that a backup knows.
	file, err := os.OpenFile(unfinished, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o640)
	if err != nil {
		return err
	}
	o.record.Identity, err = identity(unfinished)
	if err == nil {
		err = json.NewEncoder(file).Encode(o.record)
	}
	if err == nil && waitsForDisk {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(unfinished))
	}
	if waitsForDisk {
		return durable.Commit(unfinished, o.path)
	}
	return os.Rename(unfinished, o.path)
}
