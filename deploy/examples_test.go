package deploy_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestOpenRestyExampleHasThePredecessorsSettings(t *testing.T) {
	doc, warnings, err := config.ParseFile([]byte(readText(t, "examples/openresty.yaml")), func(string) (string, bool) { return "", false })
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	var tree any
	err = json.Unmarshal(doc.JSON(), &tree)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"rate_limit.global.rate":                  "1000",
		"rate_limit.global.burst":                 "2000",
		"rate_limit.per_provider.zerion.rate":     "300",
		"rate_limit.per_provider.zerion.burst":    "500",
		"rate_limit.per_provider.coingecko.rate":  "300",
		"rate_limit.per_provider.coingecko.burst": "500",
		"rate_limit.per_provider.alchemy.rate":    "400",
		"rate_limit.per_provider.alchemy.burst":   "800",
		"rate_limit.per_ip.rate":                  "100",
		"rate_limit.per_ip.burst":                 "200",
		"circuit_breaker":                         "map[failure_threshold:5 half_open_requests:3 success_threshold:2 timeout:30s]",
		"proxy.max_body_size":                     "10MiB",
		"proxy.cache_ttl":                         "1m",
		"proxy.cache_max_body_size":               "256KiB",
		"providers.zerion.cache_max_body_size":    "256KiB",
		"providers.coingecko.cache_max_body_size": "256KiB",
		"providers.zerion.timeout":                "map[connect:5s read:30s send:10s]",
		"providers.zerion.retry":                  "map[delay:100ms times:2]",
		"providers.zerion.keepalive":              "map[idle:64 timeout:2m]",
		"providers.zerion.auth.username_env":      "ZERION_API_KEY",
		"providers.coingecko.auth.value_env":      "COINGECKO_API_KEY",
		"providers.alchemy.auth.value_env":        "ALCHEMY_API_KEY",
	} {
		value := tree
		for field := range strings.SplitSeq(path, ".") {
			object, _ := value.(map[string]any)
			value = object[field]
		}
		if fmt.Sprint(value) != want {
			t.Errorf("%s is %v, want %s", path, value, want)
		}
	}
	if len(doc.Windows()) > 0 {
		t.Error("the predecessor had no plans")
	}
}

// The manual's function runs in the folder of a real stack, and only prints its configuration.
func TestLoadProjectSharesNothingWithTheRealStack(t *testing.T) {
	t.Parallel()
	_, err := exec.LookPath("docker-compose")
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("SKIP: ", err)
	}
	dir := t.TempDir()
	files := map[string]string{".env": readText(t, "../.env.example") + "ZERION_PLAN=canary\nCOINGECKO_PLAN=canary\nALCHEMY_PLAN=canary\n" +
		"ZERION_API_KEY=canary\nCOINGECKO_API_KEY=canary\nALCHEMY_API_KEY=canary\nREDIS_ENABLED=canary\n"}
	for _, file := range []string{"docker-compose.yml", "deploy/compose.demo.yml", "deploy/compose.load.yml"} {
		files[file] = readText(t, "../"+file)
	}
	err = os.Mkdir(filepath.Join(dir, "deploy"), 0o700)
	for file, text := range files {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600)
		}
	}
	function := regexp.MustCompile(`(?s)\nload\(\) \{.* -p api-proxy-load .*?\n\}\n`).FindString(readText(t, "../docs/operate/load-tests.md"))
	if err != nil || function == "" {
		t.Fatalf("%v; the manual's function is %q", err, function)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", strings.Replace(function, "docker compose ", "docker-compose ", 1)+"load config")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "NATS_URL=canary")
	out, err := cmd.CombinedOutput()
	shared := regexp.MustCompile(`(?m).*(canary|/logs(/control-plane)?:/logs|source: .*/logs$|(published: "?|127\.0\.0\.1:)(80|8080|8090|9090|9100)\b).*`).FindAll(out, -1)
	if err != nil || len(shared) > 0 {
		t.Errorf("%v; shared: %q\n%s", err, shared, out)
	}
}
