package deploy_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A node in Compose gets all of .env. A controller must not see the providers' keys, so it gets
// only the variables that are listed for it. Kubernetes and systemd pass any variable to both.
func TestControllersGetTheirVariables(t *testing.T) {
	notFromEnv := []string{"ZERION_API_KEY", "COINGECKO_API_KEY", "ALCHEMY_API_KEY", "NOTIFY_SOCKET", "RUNTIME_DIRECTORY", "WATCHDOG_USEC", "GOGC"}
	// Package keybinding names these secrets of the nodes, but reads none of them.
	notFromEnv = append(notFromEnv, "HELIUS_API_KEY", "INFURA_API_KEY", "REDIS_PASSWORD", "OTEL_EXPORTER_OTLP_HEADERS", "OTEL_EXPORTER_OTLP_TRACES_HEADERS")
	// Only apiproxy intercept reads these.
	notFromEnv = append(notFromEnv, "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS")
	needed := []string{"SSL_CERT_FILE"} // Go itself reads it.
	for _, module := range []string{"../controlplane", "../shared"} {
		needed = append(needed, namesIn(t, module, ".go", `(?:"|\$\{)([A-Z]+(?:_[A-Z]+)+|GOGC)(?:"|:-)`)...)
	}
	needed = append(needed, namesIn(t, "config", ".yaml", `\$\{(\w+):-`)...)
	needed = append(needed, namesIn(t, "../docs/guides", "corporate-networks.md", `_env: (\w\w+_\w+)`)...)
	webhooks := namesIn(t, "../docs/guides", "notifications.md", `\b([A-Z]+_WEBHOOK)\b`)
	for _, file := range []string{"../docker-compose.yml", "compose.ha.yml"} {
		var passed []string
		for _, m := range composeMatches(t, file, `(?m)^ +([A-Z_]+): \$\{\w+:-\}$`) {
			passed = append(passed, m[1])
		}
		for _, name := range slices.Concat(needed, webhooks) {
			if !slices.Contains(passed, name) && !slices.Contains(notFromEnv, name) && !strings.HasPrefix(name, "APIPROXY_") {
				t.Errorf("%s does not pass %s to the controller", file, name)
			}
		}
	}
	hidden := composeMatches(t, "../docker-compose.yml", `(\w+): ""`)
	for _, name := range webhooks {
		if !slices.ContainsFunc(hidden, func(m []string) bool { return m[1] == name }) {
			t.Errorf("nodes can read %s", name)
		}
	}
}

func TestUnitsTakeAnyVariableAndConnection(t *testing.T) {
	for _, program := range []string{"dataplane", "controlplane"} {
		unit, err := os.ReadFile("release/api-proxy-" + program + ".service")
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"\nEnvironmentFile=/etc/api-proxy/" + program + ".env\n", "\nRestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX"} {
			if !strings.Contains(string(unit), want) {
				t.Errorf("the unit of %s lacks %q", program, want)
			}
		}
		if limit := regexp.MustCompile(`(?m)^(PrivateNetwork|IPAddressDeny|UnsetEnvironment)=.*`).Find(unit); limit != nil {
			t.Errorf("the unit of %s has %s", program, limit)
		}
	}
}

func TestEveryImageHasAStandIn(t *testing.T) {
	standIns := namesIn(t, "../.ci", "stand-ins", `if missing (\S+);`)
	imported := namesIn(t, "../.ci", "stand-ins", `import "\S+" (\S+:\S+) "`)
	images := slices.Concat(namesIn(t, ".", "Dockerfile", `FROM (\S+:\S+)`), namesIn(t, ".", ".yml", `image: (\S+)`))
	for _, m := range composeMatches(t, "../docker-compose.yml", `image: (\S+)`) {
		images = append(images, m[1])
	}
	for _, image := range images {
		if strings.HasPrefix(image, "nats:") { // No test starts it.
			continue
		}
		if !strings.HasPrefix(image, "api-proxy/") && (!slices.Contains(standIns, image) || !slices.Contains(imported, image)) {
			t.Errorf(".ci/stand-ins does not make %s", image)
		}
	}
}

// namesIn returns the first group of each match in the files below a folder, tests aside.
func namesIn(t *testing.T, folder, suffix, pattern string) (names []string) {
	t.Helper()
	root, name := os.DirFS(folder), regexp.MustCompile(pattern)
	err := fs.WalkDir(root, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, suffix) || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(root, path)
		for _, m := range name.FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
		return err
	})
	if err != nil || len(names) == 0 {
		t.Fatalf("%s has no %s: %v", folder, pattern, err)
	}
	return names
}
