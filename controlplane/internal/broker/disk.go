package broker

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/files/durable"
)

// The server's store does not survive a write that fails: from then on it answers
// nothing for the bucket, with space again or not. So a write for which there is no
// space is refused before the server sees it; and if one fails all the same, because
// others fill the disk too, the server is restarted once there is space. What it has
// acknowledged is on the disk; what is in memory is lost, as with any restart.

// margin is what a write may need beyond its value: blocks, indices, the server's own
// notes.
const margin = 256 << 10

// checkSpace says kv.ErrFull if a value should not be written now.
func (s *Server) checkSpace(size int) error {
	if s.broken.Load() || !s.current().JetStreamEnabled() || durable.Free(s.opts.DataDir) < int64(2*size+margin) {
		return kv.ErrFull
	}
	return nil
}

// minFree is the space below which a disk counts as full.
const minFree = 2 * margin

// DiskError says why this controller cannot write to its data directory; nil if it can.
func (b *Broker) DiskError() error {
	if durable.Free(b.opts.DataDir) < minFree {
		return fmt.Errorf("the disk of --data-dir has less than %d KiB free", minFree>>10)
	}
	if b.server != nil && b.server.broken.Load() {
		return errors.New("a write to the disk of --data-dir failed, and the NATS server is being restarted")
	}
	return nil
}

// nameFullDisk adds the cause to the own server's failure to create a stream, because NATS omits it.
func (b *Broker) nameFullDisk(err error) error {
	if b.server == nil || !hasCode(err, codeNotCreated) {
		return err
	}
	cause := b.DiskError()
	if cause == nil {
		return err
	}
	return fmt.Errorf("%w: %w (%w)", kv.ErrFull, cause, err)
}

// storeFailure asks the server for a fault that only a restart clears; empty if it has none.
// Elections and catching up also fail its health check, but pass.
func storeFailure(s *server.Server) string {
	if !s.JetStreamEnabled() {
		return "JetStream has shut down"
	}
	for _, e := range s.Healthz(&server.HealthzOptions{Details: true}).Errors {
		for _, fault := range []string{"write error", "apply error", "no space left"} {
			if strings.Contains(strings.ToLower(e.Error), fault) {
				return e.Error
			}
		}
	}
	return ""
}

// recoverStore restarts the server when it can write no more and the disk has space.
func (s *Server) recoverStore() {
	for {
		select {
		case <-s.closing.Done():
			return
		case <-time.After(time.Second):
		}
		if !s.broken.Load() {
			if reason := storeFailure(s.current()); reason != "" {
				s.broken.Store(true)
				s.log.Error("a write to the store's disk failed: writes are refused until it has room, then the NATS server is restarted", "data_dir", s.opts.DataDir, "reason", reason)
			}
			continue
		}
		if durable.Free(s.opts.DataDir) < minFree {
			continue
		}
		if err := s.restart(s.closing); err != nil {
			s.log.Error("the NATS server cannot be restarted yet", "error", err)
			continue
		}
		s.broken.Store(false)
		s.log.Warn("the NATS server was restarted")
	}
}
