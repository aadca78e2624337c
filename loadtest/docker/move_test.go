//go:build docker

package docker

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

const movePage = "install/move-to-compose.md"

// A move is a user with a release's archive and Compose files.
type move struct {
	*stack
	user *user
}

// One process moves to three nodes on Compose, back, and on to separate processes, by the commands of
// the pages.
func TestMoves(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.follow("mkdir ~/my-proxy && cd ~/my-proxy && apiproxy init coingecko-demo")
	m.user.writeFiles("~/my-proxy")
	m.follow(fmt.Sprintf(`printf 'APIPROXY_LISTEN=%s\nexport APIPROXY_CONTROL_LISTEN=%s' >>~/my-proxy/.env`, m.proxy, m.control))
	process := m.launch("apiproxy run", "apiproxy run")
	m.user.addByCommands()
	m.follow("apiproxy config set proxy.trusted_proxies '[192.0.2.1/32]' --wait") // lost_after keeps its default.
	m.user.check(1)
	const showConfiguration = `apiproxy config get -o json | jq 'del(.revision) | .cluster //= {}'`
	want := m.follow(showConfiguration)

	m.toCompose(process)
	m.startStoppedStack()
	m.follow(m.blocks(movePage, "Steps")[2])
	m.answering(3)
	m.user.check(3)

	m.follow("shopt -s expand_aliases" + m.blocks("operations.md", "Commands for your installation")[0] + m.blocks(movePage, "Go back")[0])
	process = m.launch("apiproxy run", "apiproxy run")
	m.user.check(1)
	if got := m.follow("apiproxy reload >/dev/null && " + showConfiguration); got != want {
		t.Errorf("after going back:\n%s\nwant\n%s", got, want)
	}

	rig.Must(t, process.Stop())
	m.toProcesses()
}

func newMove(t *testing.T) move {
	s := releaseStack(t, "apiproxy-test-move")
	s.edit(".env.example", ":deploy/compose.demo.yml", "")
	home := filepath.Dir(s.dir)
	dist, archive := release(t, "*_linux_*.tar.gz")
	s.run("tar", "-xzf", dist+archive, "-C", home)
	programs := filepath.Join(home, strings.TrimSuffix(archive, ".tar.gz"))
	s.env = append(s.env, "HOME="+home, "PATH="+programs+":"+s.follow(`printf %s "$PATH"`), "APIPROXY_SERVER=http://"+s.control)

	// This machine and its containers both reach the provider at the address of Docker's bridge.
	bridge := s.run("docker", "run", "--rm", "--add-host", "host:host-gateway", "--entrypoint", "getent", imageWithCurl, "hosts", "host")
	provider := fakeprovider.New(fakeprovider.Options{})
	rig.Must(t, provider.Start(strings.Fields(bridge)[0]+":0"))
	t.Cleanup(provider.Close)
	return move{s, &user{t: t, sh: s.follow, began: time.Now(), proxy: s.proxy, control: s.control, upstream: "http://" + provider.Addr()}}
}

// launch runs commands in the user's folder. The last one is a server, and begins with program.
func (m move) launch(commands, program string) *rig.Process {
	script := "cd ~/my-proxy\n" + strings.Replace(commands, program, "exec "+program, 1)
	process, err := rig.Run("bash", m.env, "-e", "-c", script)
	rig.Must(m.t, err)
	m.t.Cleanup(func() {
		process.Kill()
		if m.t.Failed() {
			m.t.Logf("%s:\n%s", program, process.Output())
		}
	})
	return process
}

func (m move) toCompose(process *rig.Process) {
	steps := m.blocks(movePage, "Steps")
	m.follow(steps[0] + steps[0]) // A second attempt must keep the earlier values too.
	rig.Must(m.t, process.Stop())
	oldFolder := strings.Fields(steps[0])[0]
	m.follow(oldFolder + steps[1])
	m.user.check(1)
	if out := m.try("bash", "-c", oldFolder+steps[1]); !strings.Contains(out, "nothing was copied") {
		m.t.Errorf("the old totals may replace newer ones:\n%s", out)
	}
	if ports := m.compose("ps", "--format", "{{.Ports}}"); strings.Contains(ports, "0.0.0.0:") {
		m.t.Errorf("other machines reach %s", ports)
	}
}

// startStoppedStack changes the nodes' variables, and shuts out a client that keeps sending.
func (m move) startStoppedStack() {
	defer m.write(configFile, m.read(configFile))
	m.compose("stop")
	m.write(".env", m.read(".env")+"SPARE_API_KEY=new\n")
	m.edit(configFile, `^proxy:\n( +)`, "${0}allowed_ips: [192.0.2.0/24]\n$1")
	send := func() int {
		code, _ := get("http://"+m.proxy+"/weather/test", "X-Proxy-Token", m.user.supportToken)
		return code
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	defer cancel()
	served := make(chan bool, 1)
	go func() {
		served <- rig.Poll(ctx, time.Hour, 20*time.Millisecond, func() bool { return send() == http.StatusOK })
	}()
	out := m.follow("make apply 2>&1")
	cancel()
	if wasServed, code := <-served, send(); wasServed || code != http.StatusForbidden || !strings.Contains(out, "Replaced 1 node") {
		m.t.Fatalf("served under the old rule: %v; the client now gets %d:\n%s", wasServed, code, out)
	}
}

func (m move) toProcesses() {
	nats := "127.0.0.1:" + freePort(m.t)
	m.env = append(m.env, "APIPROXY_NATS_LISTEN="+nats, "APIPROXY_LISTEN="+m.control)
	own := strings.NewReplacer("127.0.0.1:8080", m.proxy, "127.0.0.1:8090", m.control, "127.0.0.1:4222", nats)
	steps := m.blocks("deploy.md", "Move to a cluster")
	m.launch(own.Replace(steps[1]), "controlplane --")
	m.awaitPage(m.control+"/ready", "")
	m.launch(own.Replace(m.user.fillIn(steps[2])), "dataplane --")
	m.user.check(1)
}

// moveToCluster hands the data of the service api-proxy, which has used some credits, to the services of a cluster.
func (m machine) moveToCluster(u *user) {
	m.t.Helper()
	u.writeFiles("/etc/api-proxy")
	m.sh("systemctl reload api-proxy")
	u.addByCommands()
	u.check(1)
	steps := manual(m.t).blocks("install/debian.md", "From one machine to a cluster")
	m.sh("cat >>/etc/api-proxy/dataplane.env <<'END'" + u.fillIn(steps[0]) + "END")
	m.sh("set -e" + steps[1])
	m.sh("test $(systemctl show --value -p Result api-proxy) = success")
	u.check(1)
}
