//go:build docker

package docker

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

const (
	upgradePage = "operate/upgrade.md"
	paidRate    = 8 // requests a second; CoinGecko's half fits into its smallest paid plan
)

// buildImages makes images of the source in the working directory, with the version $0, from those of
// the version $1. The flags are those of make compat, so that both share the compiled packages.
const buildImages = `
go build -gcflags='apiproxy.internal/...=-N -l -dwarf=false' -ldflags=-s -o image/ ./controlplane/cmd/... ./dataplane/cmd/... ./deploy/cmd/ops
for programs in dataplane 'controlplane apiproxy' ; do
  name=api-proxy/${programs% *}
  printf 'FROM %s\nCOPY %s ops /usr/local/bin/\n' "$name:$1" "$programs" >image/Dockerfile
  docker build -q -t "$name:$0" image
done
docker tag "api-proxy/fakeprovider:$1" "api-proxy/fakeprovider:$0"`

// twoHosts stands for CoinGecko's hosts, each of which refuses the other's key.
const twoHosts = `services:
  free: {image: "api-proxy/fakeprovider:%[1]s"}
  paid: {image: "api-proxy/fakeprovider:%[1]s", command: --coingecko-key paid-key}
`

// A stack of the previous release with three controllers moves to this release, and to a paid plan.
func TestUpgrade(t *testing.T) {
	s, previous := previousStack(t)
	t.Parallel() // Only now, because the build would starve the balancer of TestScenario.
	s.upgrade(previous)
	s.truncateKey("COINGECKO_API_KEY")
	s.buyPlan()
	s.interruptBalancer()
	s.truncateKeyWithoutToken()
}

func TestThreeControllersRollBack(t *testing.T) {
	s, previous := previousStack(t)
	s.upgrade(previous)
	s.apiproxy("config", "adopt", "--wait")
	s.apiproxy("limits", "set", "global", "500")
	s.moveTo(previous, s.blocks(upgradePage, "Compose")[2], `took over.*replacing control-plane.*Rolled back from`)
	if limit := s.apiproxy("limits", "get", "global"); !strings.Contains(limit, "500") {
		t.Errorf("the rollback has lost a limit:\n%s", limit)
	}
}

// previousStack starts the previous release from its own files, and returns its version.
func previousStack(t *testing.T) (*stack, string) {
	t.Helper()
	source, home := &stack{t: t, dir: t.TempDir()}, t.TempDir()
	rig.Must(t, rig.Unpack(rig.Releases[len(rig.Releases)-1], source.dir))
	version, dir := strings.TrimSpace(source.read("shared/cli/VERSION")), filepath.Join(home, "api-proxy")
	dist, images := release(t, "*_images_*.tar")
	_, archive := release(t, "*_compose.tar.gz")
	source.run("ln", "-s", dist+images, dist+archive, home)
	source.run("docker", "load", "-i", dist+images)
	source.try("docker", "rmi", "api-proxy/init:"+releaseVersion(t), "api-proxy/nginx-lb:"+releaseVersion(t))
	source.run("sh", "-ec", buildImages, version, releaseVersion(t))
	source.run("deploy/release/compose.sh", dir, version)

	s := stackIn(t, dir, "apiproxy-test-upgrade", "docker compose")
	s.env = append(s.env, "CONTROL_LB_PORT="+freePort(t))
	s.write("compose.providers.yml", fmt.Sprintf(twoHosts, version))
	s.setVariable("COMPOSE_FILE", "docker-compose.yml:deploy/compose.ha.yml:compose.providers.yml")
	s.setVariable("COINGECKO_API_KEY", "demo-coingecko-key")
	s.setVariable("ALCHEMY_API_KEY", "demo-alchemy-key")
	s.setVariable("COINGECKO_PLAN", "coingecko-demo")
	s.useUpstream("free")
	// The machine has only this release's monitoring images. Under another tag, the upgrade still replaces them.
	for _, image := range []string{"prom/prometheus:", "grafana/grafana:"} {
		s.run("docker", "tag", regexp.MustCompile(image+`\S+`).FindString((&stack{t: t, dir: "../.."}).read("docker-compose.yml")), image+"previous")
		t.Cleanup(func() { s.try("docker", "rmi", "--force", image+"previous") })
		s.edit("docker-compose.yml", image+`\S+`, image+"previous")
	}
	s.write(configFile, s.read(configFile)+"plans: {coingecko-demo: {extends: coingecko-demo, windows: {minute: {limit: 1000}}}}\n")
	s.compose("build", "-q", "init", "nginx-lb")
	s.compose("up", "-d")
	s.complete(s.control)
	s.awaitPage(s.proxy+pingPath, "")
	s.apiproxy("callers", "add", "my-app") // The file now differs from the published configuration.
	return s, version
}

// upgrade follows the page, but for the backup, which other tests make.
func (s *stack) upgrade(previous string) {
	steps := manual(s.t).blocks(upgradePage, "Compose")
	version := releaseVersion(s.t)
	s.run("sh", "-ec", strings.NewReplacer("VERSION", version, "amd64", runtime.GOARCH, "make backup", "").Replace(steps[0]))
	s.moveTo(version, steps[1], `replacing control-plane.*replacing control-2.*replacing control-3.*took over.*replacing control-lb`+
		`.*free stays on api-proxy/fakeprovider:`+previous+`.*Upgraded from `+previous+` to `+version)
}

// moveTo runs commands whose output must match order. They keep the other release's balancer, so no
// request may fail. A second run replaces it.
func (s *stack) moveTo(version, commands, order string) {
	l := startLoadAt(s.t, s.proxy, paidRate)
	out := s.follow("exec 2>&1; export BALANCER=keep\n" + commands)
	l.endAllServed()
	s.t.Log(out)
	if !regexp.MustCompile("(?s)" + order + ".*balancer is still to be replaced").MatchString(out) {
		s.t.Fatalf("want %s", order)
	}
	s.wantNoWarning(out)
	s.replaceBalancer(func() { s.wantNoWarning(s.follow("make apply 2>&1")) })
	images := s.compose("ps", "-a", "--format", "{{.Image}}", "init", "api-proxy", "control-plane", "control-2", "control-3", "control-lb", "nginx-lb")
	if strings.Count(images, ":"+version+"\n") != 7 {
		s.t.Errorf("want seven containers of %s:\n%s", version, images)
	}
	if code, body := get("http://" + s.proxy + pingPath); code != 200 {
		s.t.Errorf("after done: %d %s", code, body)
	}
}

// replaceBalancer logs for how long the port is closed while a stream stays open.
func (s *stack) replaceBalancer(apply func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	stream, err := openStream(ctx, "http://"+s.proxy+"/coingecko/stream/1000?sse=1&interval=1s")
	rig.Must(s.t, err)
	defer stream.Close()
	go io.Copy(io.Discard, stream)
	longestGap := make(chan time.Duration, 1)
	go func() {
		served, longest := time.Now(), time.Duration(0)
		rig.Poll(ctx, time.Hour, 100*time.Millisecond, func() bool {
			code, _ := get("http://" + s.proxy + "/ready")
			longest = max(longest, time.Since(served))
			if code == http.StatusOK {
				served = time.Now()
			}
			return false
		})
		longestGap <- longest
	}()
	apply()
	cancel()
	closed := <-longestGap
	s.t.Logf("the port was closed for %.1f s; the target is under 10 s", closed.Seconds())
	if closed >= time.Minute { // A busy machine may miss the target, but not by this much.
		s.t.Error("the old balancer has waited for the stream")
	}
}

// truncateKey must leave the only node in place. Until the new node has gone, its requests to that provider fail.
func (s *stack) truncateKey(variable string) (out string) {
	defer s.write(".env", s.read(".env"))
	before := s.containers()
	s.edit(".env", "^("+variable+"=.*).$", "$1")
	l := startLoadAt(s.t, s.proxy, paidRate)
	out = s.follow("! make apply 2>&1")
	sent := l.Stop()
	l.kept.Close()
	failed := sent.Without(http.StatusOK)
	s.t.Logf("%s%d of %d requests have failed", out, len(failed), len(sent))
	if !strings.Contains(out, "rejected the new "+variable) || !slices.Equal(s.containers(), before) || countPosts(failed) > 0 {
		s.t.Fatal("want the variable's name, the same containers, and no failure at the other provider")
	}
	if code, body := get("http://" + s.proxy + "/coingecko/test?after-truncating-" + variable); code != http.StatusOK {
		s.t.Errorf("after the run: %d %s", code, body)
	}
	return out
}

// truncateKeyWithoutToken leaves make apply no way to test. The load's caller is known by its address.
func (s *stack) truncateKeyWithoutToken() {
	s.apiproxy("callers", "add", "host", "--address", s.hostAddress(), "--wait")
	s.apiproxy("config", "set", "proxy.unknown_callers", "refuse", "--wait")
	out := s.truncateKey("COINGECKO_API_KEY_PAID") + s.apiproxy("status")
	if strings.Contains(out, "previous") || strings.Contains(out, "Unknown caller") {
		s.t.Errorf("the previous key or an application is blamed:\n%s", out)
	}
}

// interruptBalancer presses Ctrl-C as soon as the old balancer has closed its port.
func (s *stack) interruptBalancer() {
	if signal.Ignored(syscall.SIGINT) { // as in a background job, whose children could not catch it
		signal.Notify(make(chan os.Signal, 1), syscall.SIGINT)
	}
	s.setVariable("LB_TRUSTED_PROXIES", "192.0.2.1/32") // With LB_METHOD=hash, later new nodes might get none of the load.
	l := startLoadAt(s.t, s.proxy, paidRate)
	defer l.kept.Close()
	defer l.Stop()
	s.replaceBalancer(func() {
		var out strings.Builder
		run := s.command("make", "apply")
		run.Stdout, run.Stderr, run.SysProcAttr = &out, &out, &syscall.SysProcAttr{Setsid: true}
		rig.Must(s.t, run.Start())
		s.eventually("the port closes", func() bool { code, _ := get("http://" + s.proxy + "/ready"); return code == 0 })
		rig.Must(s.t, syscall.Kill(-run.Process.Pid, syscall.SIGINT))
		if run.Wait() == nil || !strings.Contains(out.String(), "apply: interrupted") {
			s.t.Error("the run does not report the interruption")
		}
		s.t.Log(out.String())
		s.awaitPage(s.proxy+"/coingecko/test?after-interruption", "")
	})
}

// buyPlan changes key and plan at once, which is refused, and then follows the page.
func (s *stack) buyPlan() {
	l := startLoadAt(s.t, s.proxy, paidRate)
	s.refusedApply(`(?s)^COINGECKO_API_KEY=\S+(.*)^COINGECKO_PLAN=\S+`, "COINGECKO_API_KEY=paid-key${1}COINGECKO_PLAN=coingecko-basic", "COINGECKO_API_KEY_PAID")

	steps := s.blocks(composePage, "Move to a paid plan")
	s.write(".env", s.read(".env")+"COINGECKO_API_KEY_PAID_HOSTS=http://paid:9100\n") // A preset's own hosts need no such line.
	s.wantNoWarning(s.follow("exec 2>&1\n" + strings.Replace(steps[0], "your-new-key", "paid-key", 1)))
	_, provider, _ := strings.Cut(steps[1], "providers:\n")
	s.edit(configFile, `^  coingecko:\n.*\n.*\n`, provider+"    upstream: http://paid:9100/coingecko\n")
	out := s.follow("make apply 2>&1")
	s.wantNoWarning(out)
	s.awaitPage(s.control+"/api/v1/accounts", `"plan":"coingecko-basic"`)
	before := l.Completed()
	s.eventually("requests on the paid plan", func() bool { return l.Completed() > before+paidRate })
	l.endAllServed()
}
