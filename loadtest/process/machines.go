package process

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"apiproxy.internal/loadtest/cluster"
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

	dir, deploy, token   string
	ofNode, ofController string // passwords of NATS
}

// natsServer is the release of NATS that is in the controller, as a program.
var natsServer = sync.OnceValues(func() (path string, err error) {
	dir, err := build()
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, "nats-server")
	command := exec.Command("go", "build", "-o", path, "github.com/nats-io/nats-server/v2")
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build nats-server: %w\n%s", err, out)
	}
	return path, nil
})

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
		dir: dir, deploy: deploy, token: token, ofNode: "n" + rand.Text(), ofController: "c" + rand.Text(),
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, m.Stop())
		}
	}()
	if err := m.Provider.Start("127.0.0.1:0"); err != nil {
		return nil, err
	}
	text := cluster.ToFake(doc, m.Provider.Addr()).PublishedJSON() // which older programs read too
	if err := os.WriteFile(m.configPath(), text, 0o600); err != nil {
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

func (m *Machines) configPath() string { return filepath.Join(m.dir, "config.json") }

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
	m.NATS[i], err = m.Machines[i].RunFile(program, []string{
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

var portOpen = regexp.MustCompile(`msg="(controller started|another controller leads|this controller waits)`)

// StartController starts the controller of machine i, for the first time or again, and waits
// until it answers.
func (m *Machines) StartController(i int) (err error) {
	dir := filepath.Join(m.dir, fmt.Sprint("controller-", i+1))
	run := m.Machines[i].RunFile
	if m.Program == "" {
		run = m.Machines[i].Run
	}
	m.Controllers[i], err = run(cmp.Or(m.Program, "controlplane"), []string{"APIPROXY_ADMIN_TOKEN=" + m.token}, "--config", m.configPath(),
		"--listen", m.Machines[i].Address+":8090", "--nats-url", m.NATSURL(), "--data-dir", dir, "--log-dir", dir)
	if err == nil {
		_, err = m.Controllers[i].Find(portOpen)
	}
	return err
}

// ControlURL is the base URL of the API of controller i.
func (m *Machines) ControlURL(i int) string { return "http://" + m.Machines[i].Address + ":8090" }

// NATSURL are the addresses of NATS for controllers.
func (m *Machines) NATSURL() string { return m.urls("nats", "controller", m.ofController, 4222) }

// AddNode starts one more node, on this machine.
func (m *Machines) AddNode() error {
	id := fmt.Sprint("node-", len(m.Nodes)+1)
	dir := filepath.Join(m.dir, id)
	p, err := Run("dataplane", []string{
		"ZERION_API_KEY=" + fakeprovider.DemoZerionKey, "COINGECKO_API_KEY=" + fakeprovider.DemoCoinGeckoKey, "ALCHEMY_API_KEY=" + fakeprovider.DemoAlchemyKey,
	}, "--node-id", id, "--listen", "127.0.0.1:0", "--nats-url", m.urls("nats", "node", m.ofNode, 4222),
		"--data-dir", dir, "--log-dir", dir, "--drain-delay", "0s", "--drain-timeout", "5s", "--debug-admitted-at")
	if err != nil {
		return err
	}
	m.Nodes = append(m.Nodes, p)
	address, err := p.Find(nodeStarted)
	m.NodeURLs = append(m.NodeURLs, "http://"+address)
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
	m.Provider.Close()
	m.Close()
	return errors.Join(errs...)
}
