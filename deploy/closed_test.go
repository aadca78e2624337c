package deploy_test

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

func TestEnvFileWithOnlyKeysPublishesOnLoopback(t *testing.T) {
	defaults := regexp.MustCompile(`\$\{\w+:-([^}]*)\}`)
	var checked int
	for _, file := range []string{"../docker-compose.yml", "compose.tls.yml", "compose.ha.yml", "compose.demo.yml", "compose.nats.yml"} {
		var compose struct {
			Services map[string]struct{ Ports []string }
		}
		if err := yaml.Unmarshal([]byte(readText(t, file)), &compose); err != nil {
			t.Fatal(err)
		}
		for name, service := range compose.Services {
			for _, port := range service.Ports {
				checked++
				if !strings.HasPrefix(defaults.ReplaceAllString(port, "$1"), "127.0.0.1:") {
					t.Errorf("%s publishes %s at %s", file, name, port)
				}
			}
		}
	}
	if checked < 8 {
		t.Errorf("only %d ports were found", checked)
	}
}

func TestGrafanaRefusesAnOpenPortWithTheShippedPassword(t *testing.T) {
	var compose struct {
		Services map[string]struct{ Entrypoint []string }
	}
	if err := yaml.Unmarshal([]byte(readText(t, "../docker-compose.yml")), &compose); err != nil {
		t.Fatal(err)
	}
	script := strings.NewReplacer("$$", "$", "/run.sh", "echo started").Replace(compose.Services["grafana"].Entrypoint[2])
	for _, c := range []struct{ address, password, want string }{
		{"127.0.0.1", "admin", "^started"},
		{"[::1]", "admin", "^started"},
		{"0.0.0.0", "s3cret", "^started"},
		{"0.0.0.0", "admin", "(?s)GRAFANA_PASSWORD.*reset-admin-password NEW\n$"},
		{"192.0.2.1", "admin", "(?s)GRAFANA_PASSWORD.*reset-admin-password NEW\n$"},
	} {
		sh := exec.CommandContext(t.Context(), "sh", "-c", script)
		sh.Env = append(sh.Environ(), "PUBLISHED_AT="+c.address, "GF_SECURITY_ADMIN_PASSWORD="+c.password)
		out, err := sh.CombinedOutput()
		if !regexp.MustCompile(c.want).Match(out) || (err == nil) != (c.want == "^started") {
			t.Errorf("%+v: %s, %v", c, out, err)
		}
	}
}
