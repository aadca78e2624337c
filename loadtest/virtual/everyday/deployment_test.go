package everyday

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/internal/rig"
)

const repository = "../../.."

type kind int

const (
	compose kind = iota
	kubernetes
	oneProcess
)

// deployment is a shipped configuration with the settings of the files that start it.
type deployment struct {
	name string
	kind kind
	file []byte
	// plans are those of Zerion, CoinGecko and Alchemy, or none.
	plans              []string
	minNodes, maxNodes int
	drainDelay         time.Duration
	// readyEvery is how often the balancer requests /ready.
	readyEvery time.Duration
	// preStop is the time from a pod's removal from its Service until SIGTERM.
	preStop time.Duration
	// settle is the pause in a rollout between the start of a new node and the stop of an old one.
	settle time.Duration
}

func deployments(t *testing.T) (all []deployment) {
	free := []string{"zerion-developer", "coingecko-demo", "alchemy-free"}
	mixed := []string{"zerion-demo", "coingecko-basic", "alchemy-free"}
	for _, d := range []deployment{shippedCompose(t), shippedKubernetes(t)} {
		all = append(all, d.with("none", nil), d.with("free", free), d.with("mixed", mixed))
	}
	return append(all, deployment{
		name: "init", kind: oneProcess, file: initialFile(t, free), plans: free,
		minNodes: 1, maxNodes: 1, readyEvery: 50 * time.Millisecond,
	})
}

func (d deployment) with(name string, plans []string) deployment {
	d.name += "/" + name
	d.plans = plans
	return d
}

func shippedCompose(t *testing.T) deployment {
	return deployment{
		name: "compose", kind: compose,
		file:       read(t, filepath.Join(repository, "deploy/config/config.yaml")),
		minNodes:   shippedNumber(t, ".env.example", `(?m)^NODES=(\d+)`),
		maxNodes:   10,
		drainDelay: node.DefaultOptions().DrainDelay,
		readyEvery: time.Duration(shippedNumber(t, "deploy/internal/balance/run.go", `interval += (\d+) \* time.Millisecond`)) * time.Millisecond,
		settle:     shippedSeconds(t, "deploy/rollout.sh", `ROLLOUT_SETTLE:-(\d+)`),
	}
}

func shippedKubernetes(t *testing.T) deployment {
	const base = "deploy/k8s/base/"
	return deployment{
		name: "kubernetes", kind: kubernetes,
		file:       read(t, filepath.Join(repository, "deploy/k8s/overlays/secure/config.yaml")),
		minNodes:   shippedNumber(t, base+"autoscaling.yaml", `minReplicas: (\d+)`),
		maxNodes:   shippedNumber(t, base+"autoscaling.yaml", `maxReplicas: (\d+)`),
		drainDelay: shippedSeconds(t, base+"node.yaml", `APIPROXY_DRAIN_DELAY\s+value: (\d+)s`),
		readyEvery: shippedSeconds(t, base+"node.yaml", `path: /ready.*\s+periodSeconds: (\d+)`),
		preStop:    shippedSeconds(t, base+"node.yaml", `preStop:\s+sleep: {seconds: (\d+)}`),
	}
}

// shippedNumber returns the number that a pattern captures in a file of the repository.
func shippedNumber(t *testing.T, path, pattern string) int {
	match := regexp.MustCompile(pattern).FindSubmatch(read(t, filepath.Join(repository, path)))
	if match == nil {
		t.Fatalf("%s no longer matches %s", path, pattern)
	}
	number, err := strconv.Atoi(string(match[1]))
	rig.Must(t, err)
	return number
}

func shippedSeconds(t *testing.T, path, pattern string) time.Duration {
	return time.Duration(shippedNumber(t, path, pattern)) * time.Second
}

// initialFile runs apiproxy init, and returns the configuration that it writes.
func initialFile(t *testing.T, presets []string) []byte {
	programs, err := rig.CurrentBin("apiproxy.internal/controlplane/cmd/apiproxy")
	rig.Must(t, err)
	command := exec.CommandContext(t.Context(), filepath.Join(programs, "apiproxy"), append([]string{"init"}, presets...)...)
	command.Dir = t.TempDir()
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("apiproxy init: %v\n%s", err, out)
	}
	return read(t, filepath.Join(command.Dir, "apiproxy.yaml"))
}

func read(t *testing.T, path string) []byte {
	text, err := os.ReadFile(path)
	rig.Must(t, err)
	return text
}
