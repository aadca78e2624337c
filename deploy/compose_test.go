package deploy_test

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func composeMatches(t *testing.T, file, pattern string) [][]string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)
	if len(found) < 3 {
		t.Fatalf("%s: %q", file, found)
	}
	return found
}

// Compose builds in parallel, and the second export of a tag fails.
func TestEachTagIsBuiltOnce(t *testing.T) {
	built := map[string]bool{}
	for _, m := range composeMatches(t, "../docker-compose.yml", `image: (\S+).*\n +build:`) {
		if built[m[1]] {
			t.Errorf("two services build %s", m[1])
		}
		built[m[1]] = true
	}
}

func TestPasswordsThatLookLikeNumbers(t *testing.T) {
	if _, err := exec.LookPath("nats-server"); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("SKIP: ", err)
	}
	variables := composeMatches(t, "compose.nats.yml", `(?m)^  (NATS_\w+_PASSWORD): '?("?)\$\{.*\}("?)'?$`)
	for _, password := range []string{"12e4abcd", "0123", "abcd"} {
		check := exec.CommandContext(t.Context(), "nats-server", "-t", "-c", "nats/users.conf")
		for _, m := range variables {
			check.Env = append(check.Env, m[1]+"="+m[2]+password+m[3])
		}
		if out, err := check.CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", password, err, out)
		}
	}
}

// Otherwise Compose asks Docker Hub for a name that is not ours there.
func TestNoRegistryIsAskedForOurImages(t *testing.T) {
	for _, file := range []string{"../docker-compose.yml", "compose.demo.yml", "compose.ha.yml"} {
		text := readText(t, file)
		images, never := strings.Count(text, "image: api-proxy/"), strings.Count(text, "pull_policy: never")
		if images != never {
			t.Errorf("%s has %d of our images, and %d with pull_policy: never", file, images, never)
		}
	}
}

func TestClonesKeepTheLineEndings(t *testing.T) {
	if !strings.HasPrefix(readText(t, "../.gitattributes"), "* -text\n") {
		t.Error("Git for Windows would convert the scripts")
	}
}

func TestCommandsKeepTheKeysPrivate(t *testing.T) {
	const command = `((?:cp|install|sed -i)\b.* \.env\b.*)`
	all := slices.Concat(namesIn(t, "../docs", ".md", command), namesIn(t, ".", ".yml", command))
	for _, file := range []string{"../README.md", "../UPGRADING.md", "../.env.example", "../docker-compose.yml"} {
		all = append(all, regexp.MustCompile(command).FindAllString(readText(t, file), -1)...)
	}
	for _, line := range all {
		if !strings.HasPrefix(line, "install -m 600 ") && !strings.Contains(line, "&& rm .env.bak") {
			t.Errorf("this leaves a readable file or a copy: %s", line)
		}
	}
}

func TestApplicationsReachOnlyTheBalancer(t *testing.T) {
	network := namesIn(t, "../docs/install", "compose.md", `network connect api-proxy_(\S+)`)[0]
	members := regexp.MustCompile(`networks: .*`+network).FindAllString(readText(t, "../docker-compose.yml"), -1)
	if network <= "default" || len(members) != 1 {
		t.Errorf("%s must sort after default, and have one service: %q", network, members)
	}
}

func TestApplicationMountsNoPrivateKey(t *testing.T) {
	public := namesIn(t, "../docs/guides", "fixed-address.md", `sudo apiproxy intercept .*--trust-dir (\S+)`)[0]
	for _, folder := range namesIn(t, "../docs/guides", "fixed-address.md", `-v "\$PWD/([\w-]+)`) {
		if folder != public || folder == "apiproxy-trust" {
			t.Errorf("the application mounts %s", folder)
		}
	}
}
