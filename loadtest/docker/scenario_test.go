//go:build docker

package docker

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

// The stages build on one another: one stack, changed like an operator would
// change it, under load that must not notice. It has only a release's files and the current Compose.
func TestScenario(t *testing.T) {
	t.Parallel()
	s := releaseStack(t, "apiproxy-test")
	t.Cleanup(func() { s.try("docker", "rm", "-f", application, oldApplication) })
	if standalone() { // nodes on their own
		s.env = append(s.env, "NATS_URL=")
	}

	stage := func(name string, f func(*stack)) {
		if t.Failed() {
			return
		}
		t.Run(name, func(t *testing.T) {
			inner := *s
			inner.t = t
			f(&inner)
		})
	}
	stage("migrate from OpenResty", (*stack).migrate)
	stage("connect a container", (*stack).connectApplication)
	if !standalone() {
		stage("an application with a fixed address", (*stack).fixedAddress)
	}
	stage("mistype, roll out and scale with the shipped limits", (*stack).shippedLimits)
	stage("raise per_ip, and run three nodes", (*stack).prepareHeavyLoad)
	stage("what the guide promises", (*stack).promises)
	stage("rotation", (*stack).rotation)
	stage("scale under load", (*stack).scaleUnderLoad)
	stage("stop a node", (*stack).stopNode)
	stage("stop and restart the control plane", (*stack).stopControl)
	stage("rollout", (*stack).rollout)
	if !standalone() {
		stage("limits hold", (*stack).limitsHold)
		stage("runbooks", (*stack).runbooks)
		stage("replace the secrets", (*stack).replaceSecrets)
		stage("a rollout that would lose a key", (*stack).refusedRollout)
	}
	stage("two clients, two buckets", (*stack).twoClients)
	stage("redis", (*stack).redis)
	if !standalone() {
		stage("backup, destroy, restore", (*stack).backup)
	}
	stage("HTTPS and HTTP/2 at the balancer", (*stack).https)
	stage("build, as a rollout does", func(s *stack) { s.compose("build", "api-proxy") })
	stage("down", (*stack).down)
}

func (s *stack) promises() {
	t := s.t
	for _, row := range []struct{ url, want string }{
		{s.proxy + "/health", `"status":"ok"`},
		{s.proxy80 + "/health", `"status":"ok"`},
		{s.proxy + "/coingecko/api/v3/ping", ""},
		{s.proxy + "/zerion/v1/wallets/0x42b9df65b219b3dd36ff330a4dd8f327a6ada990/portfolio", "portfolio"},
		{s.control + "/health", ""},
		{s.control + "/status", `"` + releaseVersion(t) + " "},
		{s.prometheus + "/-/ready", ""},
		{s.grafana + "/", ""},
	} {
		s.eventually(row.url, func() bool {
			code, body := get("http://" + row.url)
			return code == 200 && strings.Contains(body, row.want)
		})
	}
	s.eventually("Prometheus finds all nodes", func() bool {
		_, body := get("http://" + s.prometheus + `/api/v1/query?query=count(up{job="api-proxy"}==1)`)
		return strings.Contains(body, `"3"]`)
	})
	// The files of the guide's chapter on logs are on the host.
	var line struct {
		Provider, Node string
		Status         int
	}
	first, _, _ := strings.Cut(s.read("logs/access.log"), "\n")
	if err := json.Unmarshal([]byte(first), &line); err != nil || line.Provider == "" || line.Node == "" || line.Status == 0 {
		t.Errorf("logs/access.log: %v: %s", err, first)
	}
	node := s.nodes()[0]
	if out := s.run("docker", "exec", node, "dataplane", "--check"); !strings.Contains(out, "configuration ok") {
		t.Errorf("--check: %s", out)
	}
	if out := s.try("docker", "exec", node, "dataplane", "--diagnose"); strings.Count(out, "tcp") < 3 {
		t.Errorf("--diagnose: %s", out)
	}
	secret := s.compose("exec", "-T", "control-plane", "ops", "print", "/secrets/admin-token")
	if len(strings.TrimSpace(secret)) < 40 {
		t.Errorf("the admin token is %d characters long", len(secret))
	}
	if out, err := s.command("docker", "exec", node, "ops", "print", "/secrets/admin-token").CombinedOutput(); err == nil {
		t.Errorf("a node can read the admin token: %d bytes", len(out))
	}
	for _, c := range append(s.nodes(), strings.Fields(s.compose("ps", "-q", "control-plane", "nginx-lb"))...) {
		if out := s.run("docker", "inspect", "--format", "{{.Config.User}} {{.HostConfig.ReadonlyRootfs}} {{.HostConfig.CapDrop}}", c); strings.HasPrefix(out, "0") || !strings.Contains(out, "true [ALL]") {
			t.Errorf("%s runs as %s", c, out)
		}
		wantLicencesInContainer(t, c)
	}
	// A large upload that is refused gets its answer.
	resp, err := http.Post("http://"+s.proxy+"/alchemy", "application/json", strings.NewReader(strings.Repeat("x", 20<<20)))
	if err != nil || resp.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("20 MiB: %v, %v", resp, err)
	}
}

// rotation: logrotate with our file, after which everybody writes into new files.
func (s *stack) rotation() {
	if _, err := exec.LookPath("logrotate"); err != nil && os.Getenv("CI") == "" {
		s.t.Skip("logrotate is not installed")
	}
	s.write("logrotate.conf", strings.ReplaceAll(s.read("deploy/logrotate.conf"), "/path/to/api-proxy", s.dir))
	s.run("logrotate", "--force", "--state", filepath.Join(s.dir, "logrotate.state"), filepath.Join(s.dir, "logrotate.conf"))
	for _, name := range []string{"logs/access.log", "logs/control-plane/control.log"} {
		if s.read(name+".1") == "" {
			s.t.Errorf("%s.1 is empty", name)
		}
	}
	s.eventually("the nodes log into a new file", func() bool {
		_, _ = get("http://" + s.proxy + "/coingecko/test")
		lines, _ := os.ReadFile(filepath.Join(s.dir, "logs/access.log"))
		return len(lines) > 0
	})
}

func (s *stack) scaleUnderLoad() {
	l := startLoad(s.t, s.proxy)
	s.scale(5)
	s.answering(5)
	s.scale(2)
	s.answering(2)
	s.scale(3)
	s.answering(3)
	l.end(0)
}

func (s *stack) stopNode() {
	l := startLoad(s.t, s.proxy)
	node := s.nodes()[0]
	s.run("docker", "stop", "-t", "60", node)
	s.answering(2)
	s.run("docker", "start", node)
	s.answering(3)
	l.end(0)
}

// stopControl: requests do not need the control plane.
func (s *stack) stopControl() {
	l := startLoad(s.t, s.proxy)
	s.compose("stop", "control-plane")
	s.answering(3)
	s.compose("start", "control-plane")
	s.eventually("the control plane is back", func() bool { code, _ := get("http://" + s.control + "/health"); return code == 200 })
	s.compose("restart", "control-plane")
	s.eventually("the control plane is back", func() bool { code, _ := get("http://" + s.control + "/health"); return code == 200 })
	l.end(0)
	if l.limited > 0 {
		s.t.Errorf("%d requests got 429 at half the limits", l.limited)
	}
}

// rollout replaces all nodes while requests come; each POST arrives once.
func (s *stack) rollout() {
	before, old := s.arrivals("alchemy"), s.nodes()
	l := startLoad(s.t, s.proxy)
	s.changePlan()
	rig.Poll(s.t.Context(), time.Minute, 100*time.Millisecond, func() bool { return l.Completed() >= 6000 })
	l.end(6000)
	if arrived := s.arrivals("alchemy") - before; arrived != l.posts-l.limitedPosts {
		s.t.Errorf("%d POSTs were sent, %d of them answered 429, %d arrived at the provider", l.posts, l.limitedPosts, arrived)
	}
	for _, node := range s.nodes() {
		for _, gone := range old {
			if node == gone {
				s.t.Errorf("%s was not replaced", node)
			}
		}
	}
	s.answering(3)
}

// limitsHold: one limit for all nodes, changed at run time, judged by what
// arrived at the provider while nodes come, go, and lose the control plane.
func (s *stack) limitsHold() {
	const limit, burst = 50, 60
	s.put("/api/v1/limits/per_provider/coingecko?wait=10s", fmt.Sprintf(`{"rate":%d,"burst":%d}`, limit, burst))
	_, _ = http.Post("http://"+s.fake+"/_control/reset", "", nil)
	l := startLoad(s.t, s.proxy)
	s.scale(4)
	s.answering(4)
	s.compose("restart", "control-plane")
	s.eventually("the control plane is back", func() bool { code, _ := get("http://" + s.control + "/ready"); return code == 200 })
	s.scale(3)
	s.answering(3)
	l.end(0)
	arrived, seconds := s.arrivals("coingecko"), s.spread("coingecko")
	allowed := float64(limit)*(seconds+0.2) + burst // the way to the provider: at most 0.2 s
	s.t.Logf("limit %d/s, burst %d: %d arrived within %.1f s, at most %.0f may", limit, burst, arrived, seconds, allowed)
	if float64(arrived) > allowed || float64(arrived) < 0.7*limit*seconds {
		s.t.Errorf("%d arrived, want at most %.0f and not much less", arrived, allowed)
	}
	if l.limited == 0 {
		s.t.Error("nothing was refused; the limit was not tried")
	}
}

// put is a change over the API; it must be published.
func (s *stack) put(path, body string) {
	s.t.Helper()
	s.change(http.MethodPut, path, body)
}

func (s *stack) change(method, path, body string) {
	s.t.Helper()
	token := strings.TrimSpace(s.compose("exec", "-T", "control-plane", "ops", "print", "/secrets/admin-token"))
	req, err := http.NewRequest(method, "http://"+s.control+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	s.t.Logf("%s %s %s: %s %s", method, path, body, resp.Status, answer)
	if resp.StatusCode != http.StatusOK {
		s.t.Fatal("the change was not published")
	}
}

// twoClients: behind the balancer a client has its own bucket, and cannot say
// that it is another.
func (s *stack) twoClients() {
	s.scale(1)
	s.answering(1)
	config := s.read(configFile)
	s.edit(configFile, "per_ip: .*", "per_ip: {rate: 1/h, burst: 5}")
	s.reload()
	s.eventually("the limit is in force", func() bool {
		code, _ := get("http://" + s.proxy + "/coingecko/test")
		return code == http.StatusTooManyRequests
	})
	if code, _ := get("http://"+s.proxy+"/coingecko/test", "X-Forwarded-For", "9.9.9.9"); code != http.StatusTooManyRequests {
		s.t.Errorf("a client that says it is another gets %d, want 429", code)
	}
	s.applicationGet("/coingecko/test")
	s.write(configFile, config)
	s.reload()
}

// reload puts the file into force.
func (s *stack) reload() {
	if standalone() {
		s.compose("kill", "-s", "SIGHUP", "api-proxy")
		return
	}
	s.compose("kill", "-s", "SIGHUP", "control-plane")
}

// redisConnected returns a check of the only node's gauge.
func (s *stack) redisConnected(want string) func() bool {
	return func() bool {
		page := s.try("docker", "exec", oldApplication, "curl", "-s", "-m", "10", "http://api-proxy:8080/metrics")
		return strings.Contains(page, "\napi_proxy_redis_connected "+want+"\n")
	}
}

// redis: the migration has led the nodes to it, and nobody depends on it.
func (s *stack) redis() {
	cli := func(args ...string) string {
		return s.tryCompose(append([]string{"--profile", "redis", "exec", "-T", "redis", "redis-cli", "-a", "old=password"}, args...)...)
	}
	s.eventually("the node reaches Redis", s.redisConnected("1"))
	if out := cli("ping"); !strings.Contains(out, "PONG") {
		s.t.Errorf("ping: %s", out)
	}
	s.eventually("an answer is there", func() bool {
		code, _ := get("http://" + s.proxy + "/coingecko/test?redis")
		return code == 200 && strings.Contains(cli("keys", "api-proxy:*"), "api-proxy:")
	})
	s.compose("--profile", "redis", "stop", "redis")
	s.eventually("the node misses Redis", s.redisConnected("0"))
	if code, body := get("http://" + s.proxy + "/coingecko/test?without-redis"); code != 200 {
		s.t.Errorf("without Redis: %d %s", code, body)
	}
	s.compose("--profile", "redis", "start", "redis")
	s.eventually("Redis is back", s.redisConnected("1"))
}

// backup: what was published over the API, the secrets and the files survive the
// loss of every volume.
func (s *stack) backup() {
	s.put("/api/v1/limits/per_provider/alchemy?wait=10s", `{"rate":123,"burst":456}`)
	print := []string{"exec", "-T", "control-plane", "ops", "print", "/secrets/admin-token"}
	token, config := s.compose(print...), s.read(configFile)
	s.usePlan()
	s.setVariable("COMPOSE_PROFILES", "") // as in a stack that was started with --profile
	s.run("make", "backup")
	files, err := filepath.Glob(filepath.Join(s.dir, "backups", "*.tar.gz"))
	if err != nil || len(files) != 1 {
		s.t.Fatalf("%v, %v", files, err)
	}
	s.compose("--profile", "redis", "rm", "-s", "-f", "-v") // The application stays attached to the network.
	s.follow("docker volume rm $(docker volume ls -q --filter label=com.docker.compose.project=apiproxy-test)")
	s.run("rm", "-r", "deploy/config", ".env", "compose.ticker.yml")
	if out := s.run("deploy/restore.sh", files[0]); !strings.Contains(out, "admin token") {
		s.t.Errorf("the restore does not mention the admin token:\n%s", out)
	}
	s.eventually("the published limit is back", func() bool {
		code, body := get("http://" + s.control + "/api/v1/limits")
		return code == 200 && strings.Contains(strings.ReplaceAll(body, " ", ""), `"rate":123,"burst":456`)
	})
	if s.compose(print...) != token || s.read(configFile) != config {
		s.t.Error("the token or the configuration is another one")
	}
	s.answering(1)
	s.eventually("a node runs it", func() bool { code, _ := get("http://" + s.proxy + "/coingecko/test"); return code == 200 })
	s.checkRestoredPlan()
	s.eventually("the node reaches Redis", s.redisConnected("1"))
	s.applicationGet(pingPath)
	s.tickerGet("/api/v3/ping")
}

// https adds a certificate to the balancer.
func (s *stack) https() {
	port := freePort(s.t)
	s.run("mkdir", "-p", "certs")
	s.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "1", "-subj", "/CN=localhost", "-keyout", "certs/tls.key", "-out", "certs/tls.crt")
	s.run("chmod", "644", "certs/tls.key")
	s.env = append(s.env, "PROXY_PORT_TLS="+port)
	s.edit(".env", "^COMPOSE_FILE=.*", "$0:deploy/compose.tls.yml")
	nodes := s.nodes()
	if out := s.run("make", "apply"); !strings.Contains(out, balancerRestarts) || !slices.Equal(s.nodes(), nodes) {
		s.t.Errorf("want a warning and the same nodes:\n%s", out)
	}
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	s.eventually("HTTP/2 over TLS", func() bool {
		resp, err := client.Get("https://127.0.0.1:" + port + "/coingecko/test")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		return resp.StatusCode == 200 && resp.ProtoMajor == 2 && resp.Header.Get("X-Provider") == "coingecko"
	})
}

func (s *stack) down() {
	s.run("docker", "rm", "-f", application, oldApplication)
	s.compose("--profile", "redis", "down", "-v")
	for _, list := range [][]string{{"ps", "-aq"}, {"volume", "ls", "-q"}, {"network", "ls", "-q"}} {
		cmd := exec.Command("docker", append(list, "--filter", "label=com.docker.compose.project=apiproxy-test")...)
		if left := strings.TrimSpace(must(s.t, cmd)); left != "" {
			s.t.Errorf("docker %s: left behind: %s", strings.Join(list, " "), left)
		}
	}
}
