package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"apiproxy.internal/deploy/internal/rotation"
	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/status"
)

// boundLog keeps the three logs within 280 MB. They pause only after the status has listed the disk.
func boundLog(file *os.File) io.WriteCloser {
	limits := rotation.Limits{FileSize: 10e6, Reserve: status.LowDiskBytes / 2, Free: durable.Free}
	if filepath.Base(file.Name()) == "access.log" {
		limits.FileSize = 50e6
	}
	return limits.Bound(file)
}

// nameFullDisk adds the likely cause to a failed start, which may otherwise be a mere timeout of the store.
func nameFullDisk(err error, dataDir string) error {
	if err == nil || durable.Free(dataDir) >= 1<<20 {
		return err
	}
	return fmt.Errorf("the disk of %s is full; free some space, but keep the folders controller and node-1: %w", dataDir, err)
}
