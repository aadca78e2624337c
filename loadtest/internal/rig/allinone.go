package rig

// AllInOnePackage is the program that runs a controller and nodes in one process.
const AllInOnePackage = "apiproxy.internal/loadtest/cmd/allinone"

// LaunchAllInOne runs one node and a controller in one process, with the cluster's seed and its real
// upstreams. Another call continues with the same data. The cluster must have no other servers.
func (c *Cluster) LaunchAllInOne(nodeAddr, controllerAddr string) (*Process, error) {
	file, err := program(c.Bin, AllInOnePackage)
	if err != nil {
		return nil, err
	}
	return Run(file, append(c.nodeEnv(), c.controllerEnv()...),
		"--nodes", "1", "--providers", "config", "--config", c.seedFile(), "--data-dir", c.Dir,
		"--listen", nodeAddr, "--control-listen", controllerAddr)
}
