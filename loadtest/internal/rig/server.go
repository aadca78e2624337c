package rig

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Server is a controller or a node. It keeps its address and data across restarts, and its
// exported fields may be changed before each start. Not safe for simultaneous use.
type Server struct {
	*Process // the newest; nil before the first start

	Name    string
	Addr    string   // host and port of its HTTP
	Dir     string   // its data; the logs are beside it, so that a test may fill or empty it
	Program string   // empty = that of the cluster's build
	Flags   []string // override those of the cluster
	Wrapper []string // a command that becomes the program, such as ip netns exec
	OwnID   bool     // the node makes up its id and keeps it in Dir, instead of taking Name

	cluster     *Cluster
	nats, route string // only a controller has these addresses
	processes   []*Process
}

// URL is the base URL of the server.
func (s *Server) URL() string { return "http://" + s.Addr }

// Running reports whether the server has a process, which may be frozen.
func (s *Server) Running() bool { return s.Process != nil && !s.Ended() }

func (s *Server) isController() bool { return s.nats != "" }

var (
	nodeStarted       = regexp.MustCompile(`msg="node started" node=(\S+)`)
	controllerLeads   = regexp.MustCompile(`msg="(controller started)`)
	controllerListens = regexp.MustCompile(`msg="(controller started|another controller leads|this controller waits)`)
)

// Start starts the server, for the first time or again, and waits until it listens. The only
// controller of a cluster then leads; a node need not be ready.
func (s *Server) Start() error {
	if err := s.Launch(); err != nil {
		return err
	}
	return s.awaitStart()
}

func (s *Server) awaitStart() error {
	started := nodeStarted
	switch {
	case s.isController() && len(s.cluster.Controllers) == 1:
		started = controllerLeads
	case s.isController():
		started = controllerListens
	}
	if _, err := s.Find(started); err != nil {
		s.Kill()
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	return nil
}

// Launch is [Server.Start] without the wait, for controllers that need each other to start.
func (s *Server) Launch() (err error) {
	if s.Running() {
		return errors.New(s.Name + " is running")
	}
	pkg, env, flags := NodePackage, s.cluster.nodeEnv(), s.nodeFlags()
	if s.isController() {
		pkg, env, flags = ControllerPackage, s.cluster.controllerEnv(), s.controllerFlags()
	}
	file := s.Program
	if file == "" {
		file, err = program(s.cluster.Bin, pkg)
	}
	if err != nil {
		return err
	}
	common := []string{file, "--listen", s.Addr, "--data-dir", s.Dir, "--log-dir", s.Dir + "-logs"}
	p, err := start(env, slices.Concat(s.Wrapper, common, flags, s.Flags))
	if err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	s.Process = p
	s.processes = append(s.processes, p)
	return nil
}

// ID is the id of a node that has started.
func (s *Server) ID() string {
	if match := nodeStarted.FindStringSubmatch(s.Output()); match != nil {
		return match[1]
	}
	return ""
}

func (s *Server) nodeFlags() []string {
	c := s.cluster
	flags := []string{"--drain-delay", "0s"}
	if !s.OwnID {
		flags = append(flags, "--node-id", s.Name)
	}
	url := c.NATSURL()
	if url != "" {
		flags = append(flags, "--nats-url", url)
	}
	if c.Seed != nil && (url == "" || c.SeedNodes) {
		flags = append(flags, "--config", c.seedFile())
	}
	return append(flags, c.NodeFlags...)
}

func (s *Server) controllerFlags() []string {
	c := s.cluster
	var flags []string
	if c.Seed != nil {
		flags = append(flags, "--config", c.seedFile())
	}
	if c.ControllerNATS != "" {
		return append(flags, "--nats-url", c.ControllerNATS)
	}
	flags = append(flags, "--nats-listen", s.nats)
	if len(c.Controllers) == 1 || c.Alone {
		return flags
	}
	var routes []string
	for _, peer := range c.Controllers {
		routes = append(routes, peer.route)
	}
	return append(flags, "--cluster-listen", s.route, "--cluster-peers", strings.Join(routes, ","))
}
