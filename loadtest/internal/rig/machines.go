package rig

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/shared/config"
)

// Machines are three machines of a [Network], each with a server of one NATS cluster and a
// controller. Nodes and the fake providers run on this machine. Not safe for simultaneous
// use.
type Machines struct {
	*Network
	NATS        []*Process
	Controllers []*Process
	Nodes       []*Process
	NodeURLs    []string
	Provider    *fakeprovider.Server
	Program     string // of the controllers; empty = the one of this source

	servers              *Cluster
	dir, deploy          string
	ofNode, ofController string // passwords of NATS
}

// natsServer is the release of NATS that is in the controller, as a program.
func natsServer() (path string, err error) {
	dir, err := CurrentBin("github.com/nats-io/nats-server/v2")
	return filepath.Join(dir, "nats-server"), err
}

// StartMachines starts everything but nodes. dir keeps all data and logs, deploy is the folder
// of this repository with that name, whose configuration the servers of NATS get. doc is what
// the first controller publishes, with its presets led to the fake providers; program is the
// file of the controllers, empty = of this source. On an error nothing is left running; it is
// [ErrNoNetwork] where this cannot be tried.
func StartMachines(dir, deploy, token string, doc *config.Document, program string) (_ *Machines, err error) {
	n, err := NewNetwork(3)
	if err != nil {
		return nil, err
	}
	m := &Machines{
		Network: n, NATS: make([]*Process, 3), Controllers: make([]*Process, 3),
		Program: program, Provider: fakeprovider.New(fakeprovider.Options{}),
		dir: dir, deploy: deploy, ofNode: "n" + rand.Text(), ofController: "c" + rand.Text(),
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, m.Stop())
		}
	}()
	if err := m.Provider.Start("127.0.0.1:0"); err != nil {
		return nil, err
	}
	text := fakeprovider.Redirect(doc, m.Provider.Addr()).PublishedJSON() // which older programs read too
	m.servers, err = New(Options{
		Dir: dir, Seed: text, Token: token, NodeEnv: DemoKeys(), NodeFlags: fleetNodeFlags,
		ControllerEnv:  []string{"APIPROXY_OPEN_READS=true"}, // The test reads from another machine.
		ControllerNATS: m.NATSURL(), NodeNATS: m.urls("nats", "node", m.ofNode, 4222),
	}, len(n.Machines), 0)
	if err != nil {
		return nil, err
	}
	for i := range n.Machines {
		if err := m.StartNATS(i); err != nil {
			return nil, err
		}
	}
	for i := range n.Machines {
		if err := m.StartController(i); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// StartNATS starts the server of machine i, for the first time or again.
func (m *Machines) StartNATS(i int) error {
	program, err := natsServer()
	if err != nil {
		return err
	}
	config, err := os.ReadFile(filepath.Join(m.deploy, "nats", "cluster.conf"))
	if err != nil {
		return err
	}
	users, err := os.ReadFile(filepath.Join(m.deploy, "nats", "users.conf"))
	if err != nil {
		return err
	}
	dir := filepath.Join(m.dir, fmt.Sprint("nats-", i+1))
	text := strings.NewReplacer("store_dir: /data", fmt.Sprintf("store_dir: %q", dir), "include users.conf", string(users)).Replace(string(config))
	file := filepath.Join(m.dir, fmt.Sprint("nats-", i+1, ".conf"))
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return err
	}
	m.NATS[i], err = m.Machines[i].run(program, []string{
		"NAME=nats-" + fmt.Sprint(i+1), "NATS_NODE_PASSWORD=" + m.ofNode, "NATS_CONTROLLER_PASSWORD=" + m.ofController, "NATS_ROUTE_PASSWORD=r" + m.ofController,
	}, "-c", file, "--routes", m.urls("nats-route", "route", "r"+m.ofController, 6222))
	return err
}

// urls are the addresses of all servers of NATS.
func (m *Machines) urls(scheme, user, password string, port int) string {
	var all []string
	for _, at := range m.Machines {
		all = append(all, fmt.Sprintf("%s://%s:%s@%s:%d", scheme, user, password, at.Address, port))
	}
	return strings.Join(all, ",")
}

// StartController starts the controller of machine i, for the first time or again, and waits
// until it answers.
func (m *Machines) StartController(i int) (err error) {
	s := m.servers.Controllers[i]
	s.Addr, s.Program, s.Wrapper = m.Machines[i].Address+":8090", m.Program, m.Machines[i].wrapper()
	m.Controllers[i], err = startServer(s)
	return err
}

// ControlURL is the base URL of the API of controller i.
func (m *Machines) ControlURL(i int) string { return "http://" + m.Machines[i].Address + ":8090" }

// NATSURL are the addresses of NATS for controllers.
func (m *Machines) NATSURL() string { return m.urls("nats", "controller", m.ofController, 4222) }

// AddNode starts one more node, on this machine.
func (m *Machines) AddNode() error {
	s, err := m.servers.AddNode()
	if err == nil {
		m.Nodes, m.NodeURLs = append(m.Nodes, s.Process), append(m.NodeURLs, s.URL())
	}
	return err
}

// Stop ends everything that still runs; the error is for an end that was not clean.
func (m *Machines) Stop() error {
	errs := []error{m.Heal()}
	for _, all := range [][]*Process{m.Nodes, m.Controllers, m.NATS} {
		for _, p := range all {
			if p != nil {
				errs = append(errs, p.Stop())
			}
		}
	}
	if m.servers != nil {
		m.servers.Close()
	}
	m.Provider.Close()
	m.Close()
	return errors.Join(errs...)
}
