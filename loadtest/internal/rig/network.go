package rig

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
)

// Network is a few machines of its own on this one: network namespaces on a switch, which
// this machine reaches too. The switch has a namespace as well, where no firewall of this
// machine is asked. The way between two of them can be cut: packets are lost then,
// as behind a switch that has failed, and no connection is closed. Not safe for
// simultaneous use.
type Network struct {
	name     string // at most 11 bytes: a name of an interface has at most 15
	prefix   string // of the addresses
	Machines []*Machine
	cut      map[[2]int]bool
}

// Machine is one of them.
type Machine struct {
	Address string // IP
	space   string
	mac     string
}

// ErrNoNetwork: this process may not make network namespaces, or has no iproute2.
var ErrNoNetwork = errors.New("network namespaces need root and iproute2")

var networks atomic.Int32

// NewNetwork makes machines; Close removes them. The addresses are of 198.18.0.0/15, which is
// there for tests of networks (RFC 2544).
func NewNetwork(machines int) (_ *Network, err error) {
	if _, err := exec.LookPath("ip"); err != nil || os.Geteuid() != 0 {
		return nil, ErrNoNetwork
	}
	serial := int(networks.Add(1))
	n := &Network{name: fmt.Sprintf("ap%d-%d", os.Getpid()%1e6, serial%10), cut: map[[2]int]bool{}}
	n.prefix = fmt.Sprintf("198.%d.%d.", 18+serial%2, os.Getpid()%256)
	defer func() {
		if err != nil {
			n.Close()
		}
	}()
	if err := ip("netns add %s", n.name); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoNetwork, err)
	}
	err = errors.Join(
		ip("-n %s link add switch type bridge", n.name),
		ip("-n %s link set switch up", n.name),
		ip("link add %s type veth peer name here netns %s", n.name, n.name),
		ip("-n %s link set here master switch up", n.name),
		ip("address add %s254/24 dev %s", n.prefix, n.name),
		ip("link set %s up", n.name),
	)
	for i := range machines {
		m := &Machine{Address: fmt.Sprint(n.prefix, i+1), space: fmt.Sprint(n.name, "-", i), mac: fmt.Sprintf("02:00:00:00:%02x:%02x", serial%256, i+1)}
		n.Machines = append(n.Machines, m)
		err = errors.Join(err,
			ip("netns add %s", m.space),
			ip("-n %s link add to-%d type veth peer name eth0 netns %s", n.name, i, m.space),
			ip("-n %s link set to-%d master switch up", n.name, i),
			ip("-n %s link set eth0 address %s up", m.space, m.mac),
			ip("-n %s link set lo up", m.space),
			ip("-n %s address add %s/24 dev eth0", m.space, m.Address),
		)
	}
	if err != nil {
		return nil, err
	}
	return n, nil
}

// nobody is an Ethernet address that no machine has.
const nobody = "02:00:00:ff:ff:ff"

// Cut lets no packet pass between two machines until Heal.
func (n *Network) Cut(i, j int) error {
	n.cut[[2]int{i, j}] = true
	a, b := n.Machines[i], n.Machines[j]
	return errors.Join(
		ip("-n %s neighbour replace %s lladdr %s dev eth0 nud permanent", a.space, b.Address, nobody),
		ip("-n %s neighbour replace %s lladdr %s dev eth0 nud permanent", b.space, a.Address, nobody))
}

// Isolate cuts one machine off from all others. This machine still reaches it.
func (n *Network) Isolate(i int) error {
	var errs []error
	for j := range n.Machines {
		if j != i {
			errs = append(errs, n.Cut(i, j))
		}
	}
	return errors.Join(errs...)
}

// Heal ends all cuts.
func (n *Network) Heal() error {
	var errs []error
	for pair := range n.cut {
		a, b := n.Machines[pair[0]], n.Machines[pair[1]]
		errs = append(errs,
			ip("-n %s neighbour replace %s lladdr %s dev eth0 nud reachable", a.space, b.Address, b.mac),
			ip("-n %s neighbour replace %s lladdr %s dev eth0 nud reachable", b.space, a.Address, a.mac))
		delete(n.cut, pair)
	}
	return errors.Join(errs...)
}

// Close removes the machines. End what runs on them first.
func (n *Network) Close() {
	for _, m := range n.Machines {
		_ = ip("netns delete %s", m.space)
	}
	_ = ip("netns delete %s", n.name)
	_ = ip("link delete %s", n.name) // where the namespace has not taken it along yet
}

// ip runs a command of iproute2.
func ip(format string, args ...any) error {
	line := fmt.Sprintf(format, args...)
	if out, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", line, err, out)
	}
	return nil
}

// run is [Run] on this machine of the network.
func (m *Machine) run(path string, env []string, args ...string) (*Process, error) {
	line := append(m.wrapper(), path)
	return Run(line[0], env, append(line[1:], args...)...)
}

// wrapper is a command that becomes the program after it, on this machine.
func (m *Machine) wrapper() []string { return []string{"ip", "netns", "exec", m.space} }
