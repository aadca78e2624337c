package rig

// AllInOnePackage is the program that runs a controller, nodes and fake providers in one process.
const AllInOnePackage = "apiproxy.internal/loadtest/cmd/allinone"

// LaunchDemo runs what "make run" runs: three nodes, a controller and fake providers in one process.
// The nodes take free ports, which the controller tells. The data is kept below dir.
func LaunchDemo(bin, dir, controllerAddr string) (*Process, error) {
	file, err := program(bin, AllInOnePackage)
	if err != nil {
		return nil, err
	}
	// A Process keeps only standard error, and the welcome goes to standard output.
	return Run("/bin/sh", nil, "-c", `exec "$0" "$@" >&2`, file, "--nodes", "3", "--demo", "--data-dir", dir,
		"--listen", "127.0.0.1:0", "--provider-listen", "127.0.0.1:0", "--control-listen", controllerAddr)
}
