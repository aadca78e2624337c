//go:build docker

package docker

import (
	"regexp"
	"strings"
)

const (
	// application is a container that does not belong to the stack.
	application    = "apiproxy-test-application"
	oldApplication = application + "-old" // on the default network, as earlier releases advised
	imageWithCurl  = "debian-systemd:bookworm"
)

// connectApplication attaches a container as the Compose page says, and gives it a token.
func (s *stack) connectApplication() {
	token := callerToken.FindString(s.apiproxy("callers", "add", "my-app", "--wait"))
	s.run("docker", "run", "-d", "--name", application, "-e", "TOKEN="+token, imageWithCurl, "sleep", "3600")
	s.follow(strings.Replace(s.blocks(composePage, "Connect a container")[0], "my-app", application, 1))
	s.applicationGet("/coingecko/test")
	stranger := s.run("docker", "exec", application, "curl", "-si", "-m", "10", "http://nginx-lb:8080"+pingPath)
	if !standalone() && !strings.HasPrefix(stranger, "HTTP/1.1 401") {
		s.t.Errorf("without its token, the application gets %s", stranger)
	}
	s.run("docker", "run", "-d", "--name", oldApplication, "--network", s.project+"_default", imageWithCurl, "sleep", "3600")
	s.run("docker", "exec", oldApplication, "curl", "-fsS", "-m", "10", "-H", "X-Proxy-Token: "+token, "http://nginx-lb:8080"+pingPath)
	s.wantHidden("api-proxy", "8080")
	s.wantHidden("control-plane", "8090")

	s.moveOldApplication("default", "proxy-clients", token)
	s.moveOldApplication("proxy-clients", "default", token) // Later stages read the nodes' metrics from there.
}

// moveOldApplication changes its network as UPGRADING.md says.
func (s *stack) moveOldApplication(from, to, token string) {
	s.run("docker", "network", "connect", s.project+"_"+to, oldApplication)
	s.run("docker", "network", "disconnect", s.project+"_"+from, oldApplication)
	s.run("docker", "exec", oldApplication, "curl", "-fsS", "-m", "10", "-H", "X-Proxy-Token: "+token, "http://nginx-lb:8080"+pingPath)
}

// wantHidden checks that a service responds on the default network only, by name and by address.
func (s *stack) wantHidden(service, port string) {
	id := strings.Fields(s.compose("ps", "-q", service))[0]
	address := s.run("docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", id)
	for _, host := range []string{service, strings.TrimSpace(address)} {
		url := "http://" + host + ":" + port + "/health"
		s.run("docker", "exec", oldApplication, "curl", "-fsS", "-m", "10", url)
		if s.command("docker", "exec", application, "curl", "-s", "-m", "2", url).Run() == nil {
			s.t.Errorf("the application reaches %s", url)
		}
	}
}

// applicationGet needs a request of the application to be served.
func (s *stack) applicationGet(path string) {
	s.t.Helper()
	s.run("docker", "exec", application, "sh", "-c", `curl -fsS -m 10 -H "X-Proxy-Token: $TOKEN" http://nginx-lb:8080`+path)
}

// fixedAddress runs the guide's example. The application's network is internal, so that no request
// can reach the real provider.
func (s *stack) fixedAddress() {
	const file = "compose.ticker.yml"
	blocks := s.blocks("guides/fixed-address.md", "With Compose")
	token := callerToken.FindString(s.apiproxy("callers", "add", "ticker", "--wait"))
	s.write(".env", s.read(".env")+"TICKER_TOKEN="+token+"\n")
	s.write(file, blocks[0])
	s.edit(file, "your-application", imageWithCurl+"\n    command: sleep 3600\n    user: nobody\n    stop_signal: SIGKILL")
	s.edit(file, `ticker: \{ipam:`, "ticker: {internal: true, ipam:")
	s.edit(".env", "^COMPOSE_FILE=.*", "$0:"+file)
	for _, command := range regexp.MustCompile(`(?m)^\$ (.*)`).FindAllStringSubmatch(blocks[1], -1) {
		s.follow(command[1])
	}
	s.eventually("intercept finds the proxy", func() bool {
		return strings.Contains(s.compose("logs", "intercept"), "apiproxy: coingecko: the proxy is ready")
	})

	before := s.arrivals("coingecko")
	s.tickerGet("/api/v3/simple/price?ids=bitcoin&vs_currencies=usd")
	s.tickerGet("/api/v3/simple/price?ids=ethereum&vs_currencies=eur")
	if arrived := s.arrivals("coingecko") - before; arrived != 2 {
		s.t.Errorf("%d of 2 requests arrived at the provider", arrived)
	}
	s.eventually("the usage shows the caller's requests", func() bool {
		usage := s.apiproxy("usage", "--by", "caller")
		s.t.Log(usage)
		return regexp.MustCompile(`(?m)\bticker\b.* 2\b`).MatchString(usage)
	})
	// Without the variables, curl reads the system's bundle, as PHP and wget do.
	s.compose("exec", "-T", "ticker", "env", "-i", "curl", "-fsS", "-m", "10", "https://api.coingecko.com/api/v3/ping")
	s.recreateIntercept()
}

// recreateIntercept checks that the provider's name never leads elsewhere. In an internal network,
// a name that would lead to the real provider is not resolved.
func (s *stack) recreateIntercept() {
	const unresolved = "exit 6\n"
	const calls = `for i in $(seq 600); do
		[ ! -e /tmp/recreated ] || break
		curl -fs -o /dev/null -m 1 https://api.coingecko.com/api/v3/ping; echo "exit $?"; sleep 0.1
	done >/tmp/calls`
	inTicker := func(script string) string { return s.compose("exec", "-T", "ticker", "sh", "-c", script) }
	inTicker(": >/tmp/calls")
	s.compose("exec", "-d", "ticker", "sh", "-c", calls)
	served := func() bool { return strings.HasSuffix(inTicker("cat /tmp/calls"), "exit 0\n") }
	s.eventually("the application is served", served)
	s.compose("up", "-d", "--no-deps", "--force-recreate", "--wait", "intercept")
	s.eventually("the application is served again", served)
	results := inTicker("touch /tmp/recreated; cat /tmp/calls")
	if strings.Contains(results, unresolved) {
		s.t.Errorf("the application has asked DNS for the provider:\n%s", results)
	}
	inTicker("getent -s files hosts api.coingecko.com") // in case no call fell into the gap
}

// tickerGet is a client with the provider's address built in, and a placeholder as its key.
func (s *stack) tickerGet(path string) {
	s.t.Helper()
	s.compose("exec", "-T", "ticker", "curl", "-fsS", "-m", "10", "-H", "x-cg-demo-api-key: placeholder", "https://api.coingecko.com"+path)
}
