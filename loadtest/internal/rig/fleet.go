package rig

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/relay"
	"apiproxy.internal/shared/config"
)

// Fleet is a controller and nodes as processes, and the fake providers in this
// one. The nodes reach NATS through a relay.
// Not safe for simultaneous use.
type Fleet struct {
	Controller *Process
	Nodes      []*Process
	Provider   *fakeprovider.Server
	Relay      *relay.Relay
	ControlURL string
	NodeURLs   []string

	servers *Cluster
}

var fleetNodeFlags = []string{"--drain-timeout", "5s", "--debug-admitted-at"}

// StartFleet starts a controller with a document, whose presets it leads to the
// fake providers, and nodes. dir keeps all data and logs. On an error nothing is
// left running.
func StartFleet(dir, token string, nodes int, doc *config.Document) (_ *Fleet, err error) {
	f := &Fleet{Provider: fakeprovider.New(fakeprovider.Options{})}
	if err := f.Provider.Start("127.0.0.1:0"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Stop())
		}
	}()
	f.servers, err = New(Options{
		Dir: dir, Seed: fakeprovider.Redirect(doc, f.Provider.Addr()).JSON(), Token: token, Secret: rand.Text(),
		NodeEnv: DemoKeys(), NodeFlags: fleetNodeFlags,
	}, 1, 0)
	if err != nil {
		return nil, err
	}
	if f.Relay, err = relay.New("127.0.0.1:0", strings.TrimPrefix(f.servers.NATSURL(), "nats://")); err != nil {
		return nil, err
	}
	f.servers.NodeNATS, f.ControlURL = "nats://"+f.Relay.Addr(), f.servers.Controllers[0].URL()
	if err := f.StartController(); err != nil {
		return nil, err
	}
	for range nodes {
		if err := f.AddNode(); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// StartController starts the controller, for the first time or again.
func (f *Fleet) StartController() error {
	p, err := startServer(f.servers.Controllers[0])
	if err == nil {
		f.Controller = p
	}
	return err
}

// AddNode starts one more node.
func (f *Fleet) AddNode() error {
	p, url, err := f.Node(len(f.Nodes))
	if err == nil {
		f.Nodes, f.NodeURLs = append(f.Nodes, p), append(f.NodeURLs, url)
	}
	return err
}

// RestartNode starts node i again, which has ended.
func (f *Fleet) RestartNode(i int) (err error) {
	f.Nodes[i], f.NodeURLs[i], err = f.Node(i)
	return err
}

// Node starts a process that takes itself for node i.
func (f *Fleet) Node(i int, flags ...string) (p *Process, url string, err error) {
	s, err := f.servers.NewNode(fmt.Sprint("node-", i+1))
	if err != nil {
		return nil, "", err
	}
	s.Flags = flags
	if p, err = startServer(s); err != nil {
		return nil, "", err
	}
	return p, s.URL(), nil
}

// Stop ends everything that still runs. Idempotent; the error is for an end that
// was not clean.
func (f *Fleet) Stop() error {
	var errs []error
	if f.servers != nil {
		errs = append(errs, f.servers.Stop())
		f.servers.Close()
	}
	if f.Relay != nil {
		f.Relay.Close()
	}
	f.Provider.Close()
	return errors.Join(errs...)
}

// startServer starts a server and returns its process.
func startServer(s *Server) (*Process, error) {
	if err := s.Start(); err != nil {
		return nil, err
	}
	return s.Process, nil
}
