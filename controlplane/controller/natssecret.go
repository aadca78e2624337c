package controller

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"apiproxy.internal/shared/files/plain"
	"apiproxy.internal/shared/files/secretfile"
	"apiproxy.internal/shared/security/link"
)

// natsSecrets are the secrets that nodes may log in with.
type natsSecrets struct {
	// files has both files, so that one edit of both applies in one step.
	files    secretfile.Watcher
	accepted atomic.Pointer[[]*link.Key] // The current secret is the first.
	watching sync.Once
}

func (s *natsSecrets) keys() []*link.Key { return *s.accepted.Load() }

// accept replaces the secrets and reports whether they have changed. A secret that stays keeps its
// key, so that its connections stay open and nothing is derived again.
func (s *natsSecrets) accept(current string, others ...string) bool {
	var before []*link.Key
	if s.accepted.Load() != nil {
		before = s.keys()
	}
	var keys []*link.Key
	for i, secret := range slices.Concat([]string{current}, others) {
		matches := func(k *link.Key) bool { return k.Secret() == secret }
		if (i > 0 && secret == "") || slices.ContainsFunc(keys, matches) {
			continue
		}
		if known := slices.IndexFunc(before, matches); known >= 0 {
			keys = append(keys, before[known])
		} else {
			keys = append(keys, link.NewKey(secret))
		}
	}
	s.accepted.Store(&keys)
	return !slices.Equal(before, keys)
}

// read returns the secret in a file. It is empty if the file is empty or missing.
func (s *natsSecrets) read(path string) (string, error) {
	text, err := s.files.Read(path, secretfile.MaxSecret)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if detail, ok := errors.AsType[*fs.PathError](err); ok {
		err = detail.Err // The path may be the secret, given in the wrong place.
	}
	return plain.Trim(string(text)), err
}

// load applies the options and their files, and reports whether the secrets have changed.
func (s *natsSecrets) load(o *Options) (changed bool, err error) {
	current := o.NATSSecret
	if s.accepted.Load() == nil {
		s.files.Optional = true
	} else {
		current = s.keys()[0].Secret()
	}
	// A pipe was consumed when NATSSecret was read from it.
	if info, err := os.Stat(o.NATSSecretFile); err == nil && info.Mode().IsRegular() {
		if secret, _ := s.read(o.NATSSecretFile); secret != "" {
			current = secret
		}
	}
	if o.NATSPreviousSecretFile == "" {
		return s.accept(current, o.NATSPreviousSecret, o.NATSSecret), nil
	}
	previous, err := s.read(o.NATSPreviousSecretFile)
	if err != nil {
		err = fmt.Errorf("--nats-previous-secret-file: cannot read the file: %w", err)
	}
	return s.accept(current, previous), err
}

// watchNATSSecrets applies replaced files until the process ends. Call it once the embedded
// server, if any, has started.
func (p *process) watchNATSSecrets() {
	o, s := &p.options, &p.natsSecrets
	if o.NATSSecretFile == "" && o.NATSPreviousSecretFile == "" {
		return
	}
	s.watching.Do(func() {
		p.polling.begin(func() { s.files.Run(p.polling.running, func([]string) { p.reloadNATSSecrets() }) })
	})
}

func (p *process) reloadNATSSecrets() {
	o, s := &p.options, &p.natsSecrets
	changed, _ := s.load(o) // The watcher keeps the content of a file that has become unreadable.
	if !changed {
		return
	}
	p.log.Info("the NATS secret files have changed", "accepted_secrets", len(s.keys()))
	p.warnIfShort("NATS secret", s.keys()[0].Secret())
	if len(o.peers()) > 1 && o.ClusterSecret == "" && s.keys()[0].Secret() != o.NATSSecret {
		p.log.Warn("the controllers still authenticate each other with the NATS secret that they started with, so a restarted one cannot join; set --cluster-secret-file and restart all of them together")
	}
	if p.nats != nil {
		p.nats.Evict()
	}
}
