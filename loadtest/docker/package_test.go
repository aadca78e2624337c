//go:build docker

package docker

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
)

// release is the one file of "make dist" that fits, and where dist/ is.
func release(t *testing.T, pattern string) (dir, name string) {
	t.Helper()
	root := strings.TrimSpace(must(t, exec.Command("git", "rev-parse", "--show-toplevel")))
	files, _ := filepath.Glob(filepath.Join(root, "dist", pattern))
	if len(files) != 1 {
		t.Fatalf("dist/%s: %d files; run make dist", pattern, len(files))
	}
	return filepath.Split(files[0])
}

// A machine is a container with Debian and systemd, and without Go or a network.
type machine struct {
	t    *testing.T
	name string
}

func (m machine) sh(script string) string {
	m.t.Helper()
	out, err := exec.Command("docker", "exec", m.name, "bash", "-c", script).CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s: %v\n%s\n%s", script, err, out, m.try("journalctl --no-pager -n 40"))
	}
	return string(out)
}

func (m machine) try(script string) string {
	out, _ := exec.Command("docker", "exec", m.name, "bash", "-c", script).CombinedOutput()
	return string(out)
}

// readme has the three commands of the README answered.
func (m machine) readme(what string) {
	m.t.Helper()
	text, err := os.ReadFile("../../README.md")
	if err != nil {
		m.t.Fatal(err)
	}
	commands := 0
	firstSteps, _, _ := strings.Cut(string(text), "### Add a node") // That step needs the demo.
	for line := range strings.Lines(firstSteps) {
		if command, ok := strings.CutPrefix(strings.TrimSpace(line), "curl "); ok && strings.Contains(command, "127.0.0.1") {
			commands++
			m.t.Logf("%s: curl %s\n%s", what, command, m.sh("curl -sS --fail-with-body --retry 20 --retry-delay 1 --retry-connrefused "+command))
		}
	}
	if commands != 3 {
		m.t.Errorf("the README has %d such commands, want 3", commands)
	}
}

const (
	// firstSteps are those of a new user, with a fake provider as upstream.
	firstSteps = "apiproxy init coingecko-demo --upstream http://127.0.0.1:9200/coingecko && " +
		"echo COINGECKO_API_KEY=" + fakeprovider.DemoCoinGeckoKey + " >>.env"
	curl = "curl -sS --fail-with-body --retry 20 --retry-delay 1 --retry-all-errors "
	// price is one request that the provider charges.
	price = curl + "http://127.0.0.1:8080/ready && curl -sS --fail-with-body 'http://127.0.0.1:8080/coingecko/api/v3/simple/price?ids=bitcoin&vs_currencies=usd'"
)

// archive follows the first steps with nothing but the archive.
func (m machine) archive(name string) {
	m.t.Helper()
	bin := "/opt/" + strings.TrimSuffix(name, ".tar.gz")
	m.sh("mkdir -p /opt /srv/try && tar -x -z -C /opt -f /dist/" + name)
	m.sh("cd /srv/try && PATH=" + bin + ":$PATH && " + firstSteps)
	m.sh("systemd-run --unit archive --service-type notify --working-directory /srv/try " + bin + "/apiproxy run")
	m.sh(price)
	m.sh("systemctl stop archive && test -d /srv/try/apiproxy-data/controller && rm -r /srv/try " + bin)
}

// service runs the unit api-proxy, and hands its data to the units of a cluster as the guide does.
func (m machine) service(deb string) {
	m.t.Helper()
	began := time.Now()
	m.sh("cd /etc/api-proxy && " + firstSteps)
	m.sh("systemctl enable --now api-proxy")
	m.sh(price)
	m.sh("systemctl reload api-proxy && systemctl is-active api-proxy")
	m.sh("cd /etc/api-proxy && echo '[' >>apiproxy.yaml && ! systemctl reload api-proxy && sed -i '$d' apiproxy.yaml && systemctl reload api-proxy")
	m.sh("logrotate --force /etc/logrotate.d/api-proxy && ls /var/log/api-proxy/run/controller/control.log.1")
	m.sh("dpkg -i /dist/" + deb) // An upgrade restarts the service, and keeps its keys readable.
	m.sh(price)

	m.moveToCluster(&user{t: m.t, sh: m.sh, began: began, proxy: "127.0.0.1:8080", control: "127.0.0.1:8090", upstream: "http://127.0.0.1:9200", used: 2})
	m.sh("apiproxy config set proxy.unknown_callers allow --wait") // A later page must refuse strangers itself.
}

// systemdInContainer returns the flag of "docker run" and the command that this host's cgroups need.
func systemdInContainer() (flag, command string) {
	const boot = "exec /lib/systemd/systemd"
	_, err := os.Stat("/sys/fs/cgroup/cgroup.controllers")
	if err != nil {
		return "--volume=/sys/fs/cgroup:/sys/fs/cgroup:ro", boot
	}
	// With cgroup v2, systemd must write to the container's own subtree.
	return "--cgroupns=private", "mount -o remount,rw /sys/fs/cgroup && " + boot
}

// What "make dist" has made works on a Debian machine that has nothing else.
func TestRelease(t *testing.T) {
	t.Parallel() // It shares no container, port or image tag with TestScenario.
	dir, deb := release(t, "*.deb")
	m := machine{t, "apiproxy-test-machine"}
	remove := func() { _ = exec.Command("docker", "rm", "-f", m.name, m.name+"-image").Run() }
	remove()
	t.Cleanup(remove)
	cgroups, boot := systemdInContainer()
	must(t, exec.Command("docker", "run", "-d", "--name", m.name, "--network", "none", "--cap-add", "SYS_ADMIN", "--security-opt", "seccomp=unconfined", "--security-opt", "apparmor=unconfined",
		"--tmpfs", "/run", "--tmpfs", "/run/lock", cgroups, "-v", dir+":/dist:ro", "-e", "container=docker", "debian-systemd:bookworm", "sh", "-c", boot))

	_, images := release(t, "*_images_*.tar")
	out := must(t, exec.Command("docker", "load", "-i", dir+images))
	_, tag, _ := strings.Cut(out, "api-proxy/allinone")
	tag, _, _ = strings.Cut(tag, "\n")
	must(t, exec.Command("docker", "run", "-d", "--name", m.name+"-image", "--network", "container:"+m.name, "-e", "APIPROXY_CONTROL_LISTEN=127.0.0.1:8090", "api-proxy/allinone"+tag))
	m.readme("image")
	must(t, exec.Command("docker", "rm", "-f", m.name+"-image"))

	// The image's fake provider is the upstream from here on. Its own node and controller move aside.
	must(t, exec.Command("docker", "run", "-d", "--name", m.name+"-image", "--network", "container:"+m.name,
		"-e", "APIPROXY_LISTEN=127.0.0.1:0", "-e", "APIPROXY_CONTROL_LISTEN=127.0.0.1:0", "-e", "APIPROXY_PROVIDER_LISTEN=127.0.0.1:9200", "api-proxy/allinone"+tag))
	m.sh(curl + "http://127.0.0.1:9200/_control/stats")
	_, archive := release(t, "*_linux_*.tar.gz")
	m.archive(archive)

	began := time.Now()
	m.sh("cd /dist && sha256sum --quiet -c SHA256SUMS && dpkg -i " + deb)
	m.sh("grep 'systemctl reload' /etc/api-proxy/config.yaml && ! grep -E 'make |compose' /etc/api-proxy/config.yaml")
	m.sh("systemd-run --unit try /usr/lib/api-proxy/allinone")
	m.readme("package")
	m.sh("systemctl stop try")

	m.service(deb)
	m.sh("systemctl reload api-proxy-controlplane api-proxy-dataplane && systemctl is-active api-proxy-controlplane api-proxy-dataplane")
	m.sh("apiproxy limits set per_ip 7 --wait")
	m.sh("systemd-analyze verify --man=no api-proxy.service api-proxy-controlplane.service api-proxy-dataplane.service")
	m.sh("logrotate --force /etc/logrotate.d/api-proxy && ls /var/log/api-proxy/controlplane/control.log.1")
	m.sh("dpkg -i /dist/" + deb) // an upgrade starts what runs anew
	m.sh("curl -sS --fail-with-body --retry 20 --retry-delay 1 --retry-all-errors http://127.0.0.1:8080/ready && apiproxy limits get | grep 7/s")
	m.letOthersIn()
	// Installations before 0.7.0 have no NATS secret.
	m.sh("rm -r /etc/api-proxy/defaults /etc/api-proxy/nats-secret && dpkg -i /dist/" + deb)
	m.sh("for i in $(seq 60); do apiproxy nodes | grep -q ' live  *connected ' && exit; sleep 0.5; done; apiproxy nodes; exit 1")

	m.sh("dpkg -P api-proxy")
	if left := m.try("find / -xdev -name '*api-proxy*' -not -path '/proc/*' -not -path '/var/log/journal/*'; getent passwd api-proxy api-proxy-control; pgrep plane; pgrep apiproxy"); left != "" {
		t.Errorf("left behind: %s", left)
	}
	t.Logf("installed, started, upgraded and removed in %.0f s", time.Since(began).Seconds())
}
