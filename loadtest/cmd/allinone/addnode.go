package main

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
)

const addNodeScript = `#!/bin/sh
# Joins one more node to the running demo. The keys are those of its fake providers.
cd "$(dirname "$0")" || exit
export ZERION_API_KEY=%[1]s COINGECKO_API_KEY=%[2]s ALCHEMY_API_KEY=%[3]s
export ZERION_API_KEY_HOSTS=%[4]s COINGECKO_API_KEY_HOSTS=%[4]s ALCHEMY_API_KEY_HOSTS=%[4]s
exec %[5]s --node-id %[6]s --listen 127.0.0.1:%[7]d \
  --nats-url nats://%[8]s --nats-secret-file nats-secret \
  --data-dir %[6]s --log-dir logs/%[6]s \
  --drain-delay 0s --drain-timeout 10s "$@"
`

// addNodeCommand writes the cluster's secret and a script that joins a dataplane process, and returns
// the command that runs the script.
func addNodeCommand(c *cluster.Cluster, o cluster.Options) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	program := filepath.Join(filepath.Dir(self), "dataplane")
	if _, err := os.Stat(program); err != nil {
		return "", fmt.Errorf("it needs the program %s, which make build creates", program)
	}
	script, err := filepath.Abs(filepath.Join(o.Dir, "add-node.sh"))
	if err != nil {
		return "", err
	}
	last, err := netip.ParseAddrPort(c.Nodes[len(c.Nodes)-1].Addr().String())
	if err != nil {
		return "", err
	}
	port := last.Port() + 1
	if strings.HasSuffix(o.Listen, ":0") {
		port = 0
	}
	if err := os.WriteFile(filepath.Join(o.Dir, "nats-secret"), []byte(c.Secret()), 0o600); err != nil {
		return "", err
	}
	text := fmt.Appendf(nil, addNodeScript, fakeprovider.DemoZerionKey, fakeprovider.DemoCoinGeckoKey, fakeprovider.DemoAlchemyKey,
		shellQuote(c.ProviderURL()), shellQuote(program), fmt.Sprint("node-", len(c.Nodes)+1), port, c.Controller.NATSAddr())
	return "sh " + shellQuote(script), os.WriteFile(script, text, 0o600)
}

func shellQuote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
