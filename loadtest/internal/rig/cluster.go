package rig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/shared/testkit/porttest"
)

// Options describe a cluster. Servers read them each time they start.
type Options struct {
	Dir  string // all data and logs
	Bin  string // the directory with the programs; empty = those of this source
	Seed []byte // the configuration file of controllers, pods and standalone nodes; nil = none

	Token, Secret string // the admin token and the secret of the embedded NATS; empty = none, but see secret

	ControllerEnv, NodeEnv []string // the servers inherit no variable
	NodeFlags              []string
	SeedNodes              bool // all nodes get the seed
	Alone                  bool // each controller runs without its peers

	// These URLs replace the controllers' embedded NATS, for controllers and for nodes.
	ControllerNATS, NodeNATS string
}

// DemoKeys are the variables that give nodes the keys of the fake providers.
func DemoKeys() []string {
	return []string{
		"ZERION_API_KEY=" + fakeprovider.DemoZerionKey,
		"COINGECKO_API_KEY=" + fakeprovider.DemoCoinGeckoKey,
		"ALCHEMY_API_KEY=" + fakeprovider.DemoAlchemyKey,
	}
}

// Cluster is zero, one or three controllers and any nodes, as processes on loopback. Without
// controllers the nodes are standalone. Not safe for simultaneous use.
type Cluster struct {
	Options
	Controllers []*Server
	Nodes       []*Server // also those that have ended

	releasePorts []func()
}

// New gives so many controllers and nodes their addresses, and starts nothing yet.
func New(o Options, controllers, nodes int) (*Cluster, error) {
	c := &Cluster{Options: o}
	err := c.SetSeed(o.Seed)
	for i := 0; i < controllers && err == nil; i++ {
		err = c.newController()
	}
	for i := 0; i < nodes && err == nil; i++ {
		_, err = c.NewNode(c.nextNodeName())
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// SetSeed replaces the configuration file.
func (c *Cluster) SetSeed(text []byte) error {
	c.Seed = text
	return os.WriteFile(c.seedFile(), text, 0o600)
}

func (c *Cluster) seedFile() string { return filepath.Join(c.Dir, "config.yaml") }

// Start starts the controllers and then the nodes, and waits until all of them listen.
func (c *Cluster) Start() error {
	for _, group := range [][]*Server{c.Controllers, c.Nodes} {
		for _, s := range group {
			if err := s.Launch(); err != nil {
				return err
			}
		}
		for _, s := range group {
			if err := s.awaitStart(); err != nil {
				return err
			}
		}
	}
	return nil
}

// AddNode starts one more node.
func (c *Cluster) AddNode() (*Server, error) {
	s, err := c.NewNode(c.nextNodeName())
	if err != nil {
		return nil, err
	}
	return s, s.Start()
}

func (c *Cluster) nextNodeName() string { return fmt.Sprint("node-", len(c.Nodes)+1) }

// NewNode adds a node at a new address without starting it. Nodes of one name share id and data.
func (c *Cluster) NewNode(name string) (*Server, error) {
	s, err := c.newServer(name)
	if err == nil {
		c.Nodes = append(c.Nodes, s)
	}
	return s, err
}

func (c *Cluster) newController() error {
	s, err := c.newServer(fmt.Sprint("controller-", len(c.Controllers)+1))
	if err == nil {
		s.nats, err = c.reserveAddr()
	}
	if err == nil {
		s.route, err = c.reserveAddr()
	}
	if err == nil {
		c.Controllers = append(c.Controllers, s)
	}
	return err
}

func (c *Cluster) newServer(name string) (*Server, error) {
	addr, err := c.reserveAddr()
	if err != nil {
		return nil, err
	}
	return &Server{Name: name, Addr: addr, Dir: filepath.Join(c.Dir, name), cluster: c}, nil
}

// reserveAddr returns an address that no other process gets until Close.
func (c *Cluster) reserveAddr() (string, error) {
	port, release, err := porttest.Reserve()
	if err != nil {
		return "", err
	}
	c.releasePorts = append(c.releasePorts, release)
	return fmt.Sprint("127.0.0.1:", port), nil
}

// NATSURL is where nodes find NATS; it is empty if they are standalone.
func (c *Cluster) NATSURL() string {
	if c.NodeNATS != "" {
		return c.NodeNATS
	}
	var urls []string
	for _, s := range c.Controllers {
		urls = append(urls, "nats://"+s.nats)
	}
	return strings.Join(urls, ",")
}

func (c *Cluster) nodeEnv() []string {
	var unbound []string
	if len(c.Controllers) > 0 && !c.SeedNodes { // Only a node's own file would permit the keys for the mocks.
		unbound = []string{"APIPROXY_BIND_KEYS=false"}
	}
	return slices.Concat(unbound, c.NodeEnv, variable("APIPROXY_NATS_SECRET", c.secret()))
}

func (c *Cluster) controllerEnv() []string {
	return slices.Concat(c.ControllerEnv, variable("APIPROXY_NATS_SECRET", c.secret()), variable("APIPROXY_ADMIN_TOKEN", c.Token))
}

// secret is never empty for a single controller, which would generate one that its nodes lack.
func (c *Cluster) secret() string {
	if c.Secret == "" && c.ControllerNATS == "" && (len(c.Controllers) == 1 || (c.Alone && len(c.Controllers) > 0)) {
		return "the-secret-of-the-test-cluster"
	}
	return c.Secret
}

func variable(name, value string) []string {
	if value == "" {
		return nil
	}
	return []string{name + "=" + value}
}

// Stop asks the nodes and then the controllers to end. The error is for an end that was not clean.
func (c *Cluster) Stop() error {
	var errs []error
	for _, s := range slices.Concat(c.Nodes, c.Controllers) {
		if s.Running() {
			errs = append(errs, s.Stop())
		}
	}
	return errors.Join(errs...)
}

// Close kills what still runs and gives up all addresses. It leaves the files. Idempotent.
func (c *Cluster) Close() {
	for _, s := range slices.Concat(c.Nodes, c.Controllers) {
		if s.Running() {
			s.Kill()
		}
	}
	for _, release := range c.releasePorts {
		release()
	}
	c.releasePorts = nil
}
