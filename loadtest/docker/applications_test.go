//go:build docker

package docker

import (
	"regexp"
	"strings"
)

const (
	// application is a container that does not belong to the stack.
	application   = "apiproxy-test-application"
	imageWithCurl = "debian-systemd:bookworm"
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
	s.edit(file, `^networks: \{ticker: \{\}\}`, "networks: {ticker: {internal: true}}")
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
}

// tickerGet is a client with the provider's address built in, and a placeholder as its key.
func (s *stack) tickerGet(path string) {
	s.t.Helper()
	s.compose("exec", "-T", "ticker", "curl", "-fsS", "-m", "10", "-H", "x-cg-demo-api-key: placeholder", "https://api.coingecko.com"+path)
}
