package rig

// The packages of apiproxy, and of the program that "apiproxy run" executes.
const (
	CommandPackage = "apiproxy.internal/controlplane/cmd/apiproxy"
	RunPackage     = "apiproxy.internal/deploy/cmd/apiproxy-run"
)

// LaunchRun starts "apiproxy run" with the cluster's seed. Another call continues with the same
// data. The cluster must have no other servers.
func (c *Cluster) LaunchRun(nodeAddr, controllerAddr string) (*Process, error) {
	_, err := program(c.Bin, RunPackage)
	if err != nil {
		return nil, err
	}
	file, err := program(c.Bin, CommandPackage)
	if err != nil {
		return nil, err
	}
	return Run(file, append(c.nodeEnv(), c.controllerEnv()...),
		"run", "--config", c.seedFile(), "--data-dir", c.Dir, "--listen", nodeAddr, "--control-listen", controllerAddr)
}
