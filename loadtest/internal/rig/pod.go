package rig

import (
	"errors"
	"fmt"
	"os"

	"apiproxy.internal/loadtest/internal/relay"
)

// AddPod starts a node as the shipped Compose and Kubernetes files do: it has an empty disk and
// the seed file, and makes up a new id. While its process is down its address refuses
// connections, as that of a crashed container does. After [Server.Delete] or [Server.Vanish] the
// address is silent, so that no leader gets a proof of the node's death.
//
// A port refuses from the moment its process ends. So the address is a relay, which never stops
// listening in between.
func (c *Cluster) AddPod() (*Server, error) {
	s, err := c.NewNode(fmt.Sprint("pod-", len(c.Nodes)+1))
	if err != nil {
		return nil, err
	}
	s.OwnID = true
	s.Direct, err = c.reserveAddr()
	if err != nil {
		return nil, err
	}
	return s, s.Start()
}

func (s *Server) isPod() bool { return s.Direct != "" }

// Delete ends a pod as a rollout does: it may drain, and then loses its disk and its address.
// The error is also for an end that was not clean.
func (s *Server) Delete() error {
	if err := s.markDeleted(); err != nil {
		return err
	}
	return errors.Join(s.Stop(), s.front.Silence(), os.RemoveAll(s.Dir))
}

// Vanish ends a pod as the loss of its machine does: at once, with its disk and its address.
// Unlike there, NATS sees its connection close.
func (s *Server) Vanish() error {
	if err := s.markDeleted(); err != nil {
		return err
	}
	err := s.front.Silence()
	s.Kill()
	return errors.Join(err, os.RemoveAll(s.Dir))
}

// markDeleted makes the relay outlast the process.
func (s *Server) markDeleted() error {
	if !s.isPod() || s.deleted.Load() {
		return errors.New(s.Name + " is no pod, or was deleted")
	}
	s.deleted.Store(true)
	if s.Running() {
		return nil
	}
	return s.openFront()
}

func (s *Server) openFront() (err error) {
	if s.isPod() {
		s.front, err = relay.New(s.Addr, s.Direct)
	}
	return err
}

func (s *Server) closeFront() {
	if s.front != nil && !s.deleted.Load() {
		s.front.Close()
	}
}
