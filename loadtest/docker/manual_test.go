//go:build docker

package docker

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	composePage = "install/compose.md"
	configFile  = "deploy/config/config.yaml"
)

// blocks returns the code blocks from a heading of the manual onwards, without their indentation.
func (s *stack) blocks(page, heading string) (all []string) {
	s.t.Helper()
	_, section, found := strings.Cut(s.read("docs/"+page), "## "+heading+"\n")
	if !found {
		s.t.Fatalf("%s has no heading %q", page, heading)
	}
	for _, match := range regexp.MustCompile("(?s)(\n *)```\\w+(\n.*?)```").FindAllStringSubmatch(section, -1) {
		all = append(all, strings.ReplaceAll(match[2], match[1], "\n"))
	}
	return all
}

// follow runs commands of the manual with this stack's ports and project name.
func (s *stack) follow(commands string) string {
	s.t.Helper()
	own := strings.NewReplacer("localhost:8080", s.proxy, "localhost:8090", s.control, "localhost:9090", s.prometheus, "api-proxy_", s.project+"_",
		"docker compose ", s.program+" ")
	return s.run("bash", "-e", "-o", "pipefail", "-c", own.Replace(commands))
}

func (s *stack) apiproxy(args ...string) string {
	s.t.Helper()
	return s.compose(append([]string{"exec", "-T", "control-plane", "apiproxy"}, args...)...)
}

// edit replaces each match of a pattern, which must have one.
func (s *stack) edit(file, pattern, replacement string) {
	s.t.Helper()
	text, matcher := s.read(file), regexp.MustCompile("(?m)"+pattern)
	if !matcher.MatchString(text) {
		s.t.Fatalf("%s lacks %s", file, pattern)
	}
	s.write(file, matcher.ReplaceAllString(text, replacement))
}

func (s *stack) setVariable(name, value string) {
	s.t.Helper()
	s.edit(".env", "^"+name+"=.*", name+"="+value)
}

// useUpstream leads all providers of the configuration file to a fake provider.
func (s *stack) useUpstream(service string) {
	s.edit(configFile, `^    preset: \$\{\w+:-(\w+)\}`, "    upstream: http://"+service+":9100/$1\n$0")
}

// awaitPage waits until a URL returns 200 and a text.
func (s *stack) awaitPage(url, text string, header ...string) {
	s.t.Helper()
	s.eventually(url+" has "+text, func() bool {
		code, body := get("http://"+url, header...)
		return code == http.StatusOK && strings.Contains(body, text)
	})
}

// hostAddress is the source of the test's own requests: the gateway of the default network.
func (s *stack) hostAddress() string {
	return strings.TrimSpace(s.run("docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.Gateway}}{{end}}", s.nodes()[0])) + "/32"
}

// standalone reports whether the scenario's nodes run without their controller.
func standalone() bool { return os.Getenv("CLUSTER") == "no" }

const predecessorEnv = `ZERION_API_KEY=demo-zerion-key
COINGECKO_API_KEY=demo-coingecko-key
ALCHEMY_API_KEY=demo-alchemy-key
REDIS_ENABLED=true
REDIS_HOST=redis
REDIS_PASSWORD=old=password
`

// migrate follows the migration page in a folder that has never been started.
func (s *stack) migrate() {
	steps := s.blocks("operate/migrate-from-openresty.md", "Steps")
	copyFiles, startNodes, tryKey, keepAccess, startRest := steps[0], steps[1], steps[2], steps[3], steps[4]
	s.run("mkdir", "../predecessor")
	s.write("../predecessor/.env", predecessorEnv)
	s.follow(copyFiles)
	s.edit(configFile, "per_ip: .*", regexp.MustCompile("per_ip: .*").FindString(s.read("deploy/config/demo.yaml")))
	s.setVariable("NODES", "3")
	s.setVariable("ZERION_PLAN", "zerion-developer")
	s.setVariable("COMPOSE_PROFILES", "redis")

	// Of the demo, only the fake provider remains: the keys and the file are those of the page.
	s.edit("deploy/compose.demo.yml", `(?s)^  api-proxy:.*`, "")
	s.useUpstream("fakeprovider")
	s.compose("up", "-d", "fakeprovider")

	s.follow(startNodes)
	if !standalone() {
		for _, node := range s.nodes() {
			s.eventually("a node is ready", func() bool { return s.try("docker", "exec", node, "ops", "health", "/ready") == "" })
		}
		s.awaitPage(s.control+"/api/v1/nodes", `"leased"`)
		s.follow(tryKey)
		s.follow(strings.Replace(keepAccess, "10.2.0.0/16", s.hostAddress(), 1))
	}
	s.follow(startRest)
	s.answering(3)
	s.awaitPage(s.proxy+pingPath, "")
	s.awaitPage(s.control+"/api/v1/accounts", `"plan":"zerion-developer"`)
	s.setVariable("NODES", "1")
	s.scale(1)
	s.answering(1)
}

const (
	outdatedController = "the controller has outdated variables"
	balancerRestarts   = "apply: the balancer will restart"
)

// changePlan follows the page. After that, neither it nor Compose finds anything to replace.
func (s *stack) changePlan() {
	s.setVariable("NODES", "3")
	s.setVariable("ZERION_PLAN", "zerion-demo")
	apply := s.blocks(composePage, "Change a variable")[0]
	out := s.follow(apply)
	if strings.Contains(out, outdatedController) || strings.Contains(out, balancerRestarts) {
		s.t.Errorf("a needless warning:\n%s", out)
	}
	s.awaitPage(s.control+"/api/v1/accounts", `"plan":"zerion-demo"`)
	s.keepsContainers(apply + "docker compose up -d")
	s.setVariable("NODES", "1")
}

// keepsContainers runs commands that must replace nothing.
func (s *stack) keepsContainers(commands string) {
	s.t.Helper()
	before := s.containers()
	out := s.follow("exec 2>&1\n" + commands)
	if !slices.Equal(s.containers(), before) {
		s.t.Errorf("a container was replaced without a change:\n%s", out)
	}
}

// refusedRollout edits a host without a reload, so that only the old node may send the key.
func (s *stack) refusedRollout() {
	config, old := s.read(configFile), s.nodes()
	defer s.write(configFile, config)
	s.edit(configFile, "9100/alchemy", "9101/alchemy")
	out, err := s.command("make", "rollout", "BUILD=no").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "ALCHEMY_API_KEY_HOSTS=") || !slices.Equal(s.nodes(), old) {
		s.t.Errorf("the rollout did not stop: %v\n%s", err, out)
	}
}

// replaceSecrets follows the page under load.
func (s *stack) replaceSecrets() {
	read := func(name string) string {
		return s.compose("exec", "-T", "control-plane", "ops", "print", "/secrets/"+name)
	}
	secret, token := read("nats-secret"), read("admin-token")
	l := startLoad(s.t, s.proxy)
	s.follow(s.blocks(composePage, "Replace the secrets")[0])
	s.awaitPage(s.control+"/api/v1/nodes", `"leased"`)
	l.end(0)
	if read("nats-secret") == secret || read("admin-token") == token {
		s.t.Error("a secret is unchanged")
	}
}

// runbooks runs each of their curl commands. Prometheus returns 200 for any name, so a query must
// also find something.
func (s *stack) runbooks() {
	pages, err := filepath.Glob(filepath.Join(s.dir, "monitoring/runbooks/*.md"))
	if len(pages) == 0 {
		s.t.Fatal("there are no runbooks: ", err)
	}
	for _, page := range pages {
		text := s.read("monitoring/runbooks/" + filepath.Base(page))
		for _, match := range regexp.MustCompile("`curl ((?:-s )?localhost:[^`]+)`").FindAllStringSubmatch(text, -1) {
			command := "curl --fail " + strings.ReplaceAll(match[1], "NAME", "coingecko")
			s.eventually(command, func() bool { return s.follow(command) != "" || !strings.Contains(command, "query=") })
		}
	}
}

// leaveDemo follows the page. A second fake provider stands for the real ones.
func (s *stack) leaveDemo(token string) {
	s.write("docker-compose.override.yml", fewFiles+"  provider: {image: 'api-proxy/fakeprovider:test', command: --coingecko-key own-key}\n")
	s.useUpstream("provider")
	s.setVariable("COINGECKO_API_KEY", "own-key")
	s.follow(s.blocks(composePage, "Leave the demo")[0])
	s.awaitPage(s.proxy+"/coingecko/test?after-demo", "", "X-Proxy-Token", token)
}
