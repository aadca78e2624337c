//go:build scorecard

package scorecard

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

const shippedConfig = "../../../deploy/config/config.yaml"

var presetLine = regexp.MustCompile(`preset: \$\{\w+:-(\w+)\}.*`)

// site is the nodes behind a balancer, which gives them requests in turn.
type site struct {
	t       *testing.T
	cluster *e2e.Cluster

	mu   sync.Mutex
	urls []string
	turn int
}

func startSite(t *testing.T, nodes int, config string) *site {
	c := e2e.Start(t, nodes, config, func(o *cluster.Options) {
		o.RealProviders = true // The configuration names the mock already.
		o.Lookup = lookUpKey
		if nodes > 1 {
			e2e.Controlled(o)
		}
	})
	return &site{t: t, cluster: c, urls: c.URLs("")}
}

func lookUpKey(variable string) (string, bool) {
	if strings.HasSuffix(variable, "_API_KEY") {
		return "not-a-real-key-0123456789", true
	}
	return "", false
}

// config is the shipped Compose file, with the workload's plan and a mock for all upstreams.
func (w workload) config(t *testing.T, upstream string) string {
	text, err := os.ReadFile(shippedConfig)
	rig.Must(t, err)
	if len(presetLine.FindAll(text, -1)) != strings.Count(string(text), "preset:") {
		t.Fatalf("a provider of %s would keep its real upstream; adapt presetLine", shippedConfig)
	}
	// The addresses of clientAddress are those of other machines.
	admitting := strings.Replace(string(text), "allowed_ips: []", "allowed_ips: [127.0.0.0/8, 192.0.2.0/24]", 1)
	return presetLine.ReplaceAllStringFunc(admitting, func(line string) string {
		name := presetLine.FindStringSubmatch(line)[1]
		preset, settings := name, ""
		if strings.HasPrefix(w.preset, name) {
			preset, settings = w.preset, w.settings
		}
		if preset == "coingecko-basic" || preset == "coingecko-analyst" {
			settings += fmt.Sprintf("\n    websocket: {upstream: %q}", strings.Replace(upstream, "http", "ws", 1))
		}
		return fmt.Sprintf("preset: %s\n    upstream: %s/%s\n    %s", preset, upstream, name, settings)
	})
}

func (s *site) nextURL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.turn++
	return s.urls[s.turn%len(s.urls)]
}

// rollOut replaces each node by one with an empty disk, which starts first.
func (s *site) rollOut() {
	c := s.cluster
	for i := range len(s.urls) {
		rig.Must(s.t, c.AddNode())
		url := c.URL(len(c.Nodes) - 1)
		c.Client.Eventually("a new node is ready", func() bool { return c.Client.Get(url+"/ready").Status == http.StatusOK })
		s.mu.Lock()
		s.urls[i] = url
		s.mu.Unlock()
		sleep(6)
		rig.Must(s.t, c.Nodes[i].Stop(s.t.Context()))
	}
}

func (s *site) restartController() {
	if s.cluster.Controller != nil {
		rig.Must(s.t, s.cluster.StopController(s.t.Context()))
		sleep(10)
		rig.Must(s.t, s.cluster.StartController())
	}
}

// editConfigMap restarts all pods. A standalone node would reload, and keep its cache.
func (s *site) editConfigMap() {
	if s.cluster.Controller != nil {
		s.restartController()
		s.rollOut()
	}
}
