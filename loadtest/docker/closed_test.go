//go:build docker

package docker

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

const pingPath = "/coingecko/api/v3/ping"

var callerToken = regexp.MustCompile(`apxc_\w+`)

// stepsToLetOthersIn returns the commands that an installation page has for that.
func stepsToLetOthersIn(t *testing.T, page string) string {
	text, err := os.ReadFile("../../docs/install/" + page)
	rig.Must(t, err)
	_, section, _ := strings.Cut(string(text), "## Let other machines in")
	return "set -e" + strings.TrimPrefix(strings.Split(section, "```")[1], "bash")
}

// letOthersIn checks that the package's services are closed, and follows the page to open them.
func (m machine) letOthersIn() {
	m.t.Helper()
	const statusOf = "curl -s -o /dev/null -w '%{http_code} ' "
	// A listener on 127.0.0.1 does not respond at 127.0.0.2, which stands for the machine's address.
	for _, port := range []string{"8080", "8090", "4222"} {
		m.sh("! (echo >/dev/tcp/127.0.0.2/" + port + ") 2>/dev/null")
	}
	if out := m.sh("apiproxy status"); strings.Contains(out, "Advice:") || strings.Contains(out, "\nIf ") {
		m.t.Errorf("a new installation has advice:\n%s", out)
	}
	token := callerToken.FindString(m.sh(stepsToLetOthersIn(m.t, "debian.md")))
	m.sh(curl + "http://127.0.0.2:8080/ready")
	got := m.sh(statusOf + "http://127.0.0.2:8080" + pingPath + ";" + statusOf + "-H 'X-Proxy-Token: " + token + "' http://127.0.0.2:8080" + pingPath)
	if got != "401 200 " {
		m.t.Errorf("without and with the token: %s", got)
	}
	m.sh("! curl -s --fail http://127.0.0.2:8080/status")
}

// closed checks a stack that has the shipped .env.
func (s *stack) closed() {
	s.awaitPage(s.proxy+"/metrics", "api_proxy_build_info")
	s.awaitPage(s.proxy+"/circuit-breaker-stats", `"zerion":{"state":"closed"`)
	s.awaitPage(s.prometheus+"/-/ready", "")
	query := s.run("curl", "-si", "-H", "Origin: https://other.example.com", "http://"+s.prometheus+"/api/v1/query?query=up")
	if strings.Contains(query, "Access-Control-Allow-Origin") {
		s.t.Errorf("a page of another site may read Prometheus:\n%s", query)
	}
	for ports := range strings.Lines(s.run("docker", "ps", "--filter", "label=com.docker.compose.project="+s.project, "--format", "{{.Ports}}")) {
		if strings.Contains(ports, "0.0.0.0:") || strings.Contains(ports, "::") {
			s.t.Errorf("other machines reach %s", ports)
		}
	}
	for _, url := range []string{s.proxy + pingPath, s.proxy + "/status", s.proxy + "/metrics", s.control + "/status"} {
		out := s.run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "-A", "Mozilla/5.0", "-H", "Host: rebound.example.com", "http://"+url)
		if out != "403" {
			s.t.Errorf("a page under a foreign name gets %s from %s", out, url)
		}
	}
	if code, _ := get("http://"+s.proxy+pingPath, "Origin", "https://other.example.com"); code != http.StatusForbidden {
		s.t.Errorf("a page of another site gets %d", code)
	}
	if _, body := get("http://" + s.control + "/status"); strings.Contains(body, `"advice"`) {
		s.t.Errorf("a new installation has advice: %s", body)
	}
}

// statusWithoutController checks that the balancer then shows a node's status.
func (s *stack) statusWithoutController() {
	s.compose("stop", "control-plane")
	s.awaitPage(s.proxy+"/status", `"nodes"`)
	s.compose("start", "control-plane")
	s.awaitPage(s.control+"/api/v1/nodes", `"leased"`)
}

// letOthersIn follows the page. The stack has only fake providers, and refuses strangers first.
func (s *stack) letOthersIn() (token string) {
	token = callerToken.FindString(s.follow(stepsToLetOthersIn(s.t, "compose.md")))
	s.eventually("the token is served", func() bool {
		code, _ := get("http://"+s.proxy+pingPath, "X-Proxy-Token", token)
		return code == http.StatusOK
	})
	if code, _ := get("http://" + s.proxy + pingPath); code != http.StatusUnauthorized {
		s.t.Errorf("a stranger gets %d", code)
	}
	for _, path := range []string{"/status", "/metrics", "/circuit-breaker-stats"} {
		if code, _ := get("http://" + s.proxy + path); code != http.StatusForbidden {
			s.t.Errorf("a stranger gets %d from %s", code, path)
		}
	}
	return token
}
