//go:build docker

package docker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
)

// One controller becomes three; each of them is lost in turn, with its disk, and replaced by
// an empty one; a backup brings all of them back; and one of them goes on alone. The
// configuration is changed all the time, and requests come but while the stack is restored.
func TestThreeControllers(t *testing.T) {
	s := releaseStack(t, "apiproxy-test-ha")
	balancer := "127.0.0.1:" + freePort(t)
	s.env = append(s.env, "VERSION=test-ha", "NODES=2", "CONTROL_LB_PORT="+strings.TrimPrefix(balancer, "127.0.0.1:"))
	// One client is the whole load here; and whichever controller leads first publishes this.
	demo := strings.Replace(s.read("deploy/config/demo.yaml"), "per_ip:       {rate: 100, burst: 200", "per_ip:       {rate: 10000, burst: 20000", 1)
	s.write("deploy/config/demo.yaml", demo)
	s.write("deploy/config/config.yaml", demo)
	s.compose("build", "-q")
	s.compose("up", "-d")
	s.answering(2)
	h := &history{stack: s, api: s.control, token: strings.TrimSpace(s.compose("exec", "-T", "control-plane", "ops", "print", "/secrets/admin-token"))}
	requests := startLoad(t, s.proxy)
	h.change("one controller")
	nodes := s.nodes()

	one := s.env
	three := append(slices.Clone(one), "COMPOSE_FILE=docker-compose.yml:deploy/compose.demo.yml:deploy/compose.ha.yml")
	s.env = three
	s.run("make", "apply")
	h.api = balancer
	h.change("one has become three")
	s.complete(balancer)
	if !slices.Equal(s.nodes(), nodes) {
		t.Error("the switch has replaced a node")
	}
	s.setVariable("SLACK_WEBHOOK", "http://127.0.0.1:1/unused") // only controllers get it
	if out := s.run("make", "apply"); strings.Count(out, "apply: replacing control-") != 3 || !slices.Equal(s.nodes(), nodes) {
		t.Errorf("want three new controllers and the same nodes:\n%s", out)
	}
	s.complete(balancer)
	h.change("all three have a new variable")
	for service, volume := range map[string]string{"control-plane": "control-data", "control-2": "control-2", "control-3": "control-3"} {
		s.compose("rm", "-s", "-f", service)
		s.run("docker", "volume", "rm", s.project+"_"+volume)
		h.change(service + " is gone")
		s.compose("up", "-d")
		s.complete(balancer)
		h.change(service + " is replaced, all stores are complete")
	}
	requests.end(0)

	s.run("make", "backup")
	h.change("after the backup")
	h.made--
	s.compose("down", "-v")
	files, _ := filepath.Glob(filepath.Join(s.dir, "backups", "*.tar.gz"))
	s.run("deploy/restore.sh", files[0])
	s.complete(balancer)
	h.change("restored")
	s.answering(2)
	s.eventually("a node has its share", func() bool { code, _ := get("http://" + s.proxy + "/coingecko/test"); return code == http.StatusOK })

	requests = startLoad(t, s.proxy)
	s.env = one
	s.compose("up", "-d", "control-plane")
	h.api = s.control
	h.change("three have become one")
	s.compose("up", "-d", "--remove-orphans")
	h.change("the others are gone")
	requests.end(0)
	h.check()
	s.env = three
	s.compose("down", "-v") // the disks of the others are kept until then
}

// history is what an operator has changed.
type history struct {
	*stack
	api, token string // host:port of controllers
	made       int
}

// change makes one change, and logs how long it took until that was possible.
func (h *history) change(after string) {
	h.t.Helper()
	began := time.Now()
	h.made++
	h.eventually("a change: "+after, func() bool {
		req, err := http.NewRequest(http.MethodPut, "http://"+h.api+"/api/v1/limits/global", strings.NewReader(fmt.Sprintf(`{"rate":%d}`, 1e6+h.made)))
		if err != nil {
			h.t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+h.token)
		req.Header.Set("X-Change-Author", fmt.Sprint("change-", h.made))
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return false
		}
		_ = resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	h.t.Logf("%s: a change after %.1f s", after, time.Since(began).Seconds())
}

// check looks for all changes.
func (h *history) check() {
	h.t.Helper()
	_, body := get("http://"+h.api+"/api/v1/config/revisions", "Authorization", "Bearer "+h.token)
	for i := range h.made {
		if author := fmt.Sprintf(`"change-%d"`, i+1); !strings.Contains(body, author) {
			h.t.Errorf("%s is not in the history: %s", author, body)
		}
	}
}

// complete waits until three controllers are there and their stores have everything.
func (s *stack) complete(controllers string) {
	s.t.Helper()
	s.eventually("three controllers, and stores that agree", func() bool {
		_, body := get("http://" + controllers + "/status?format=json")
		var doc status.Document
		return json.Unmarshal([]byte(body), &doc) == nil && len(doc.Controllers) == 3 && len(doc.Stores) == 3 &&
			!slices.ContainsFunc(doc.Stores, func(one status.Store) bool { return one.State != status.StoreAgrees })
	})
}
