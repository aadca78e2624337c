package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestInitWritesSeveralProvidersAndAnEnvFile(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newShell(t)
	for _, words := range []string{"zerion-demo zerion-developer", "weather", "coingecko-dmo=https://a.example", "a=b", "=https://a.example"} {
		code, _, _ := s.run("init " + words)
		files, _ := os.ReadDir(".")
		if code != Misused || len(files) > 0 {
			t.Fatalf("init %s: exit code %d, files %v", words, code, files)
		}
	}
	_, _, problems := s.run("init zerion-demo coingecko-demo alchemy-free=http://127.0.0.1:1 my-api=https://a.example")
	text, _ := os.ReadFile("apiproxy.yaml")
	doc, _, err := config.Parse(text)
	if err != nil || len(doc.Providers) != 4 || doc.Providers["alchemy"].Plan != "alchemy-free" {
		t.Fatalf("%v\n%s%s", err, problems, text)
	}
	s.run("init openai -f second.yaml") // It must leave .env alone.
	env, _ := os.ReadFile(".env")
	info, err := os.Stat(".env")
	if err != nil || info.Mode().Perm() != 0o600 || !strings.HasSuffix(string(env), "\nZERION_API_KEY=\nCOINGECKO_API_KEY=\nALCHEMY_API_KEY=\nMY_API_API_KEY=\n") {
		t.Errorf("%v, %v:\n%s", info, err, env)
	}
}

func TestAddProviderSaysThatItsKeyIsMissing(t *testing.T) {
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := `{"revision":2}`
		if strings.HasSuffix(r.URL.Path, "/status") {
			body = `{"nodes":[{}],"providers":{"openai":{"credential":"missing"}}}`
		}
		_, _ = io.WriteString(w, body)
	}))
	defer controller.Close()
	s := newShell(t)
	s.env["APIPROXY_SERVER"] = controller.URL
	code, _, problems := s.run("providers add openai")
	if code != Done || !strings.Contains(problems, "the key of openai is missing") {
		t.Errorf("exit code %d: %s", code, problems)
	}
}

func TestNothingIsAssumedOfAnUnknownProvidersGETs(t *testing.T) {
	t.Chdir(t.TempDir())
	newShell(t).run("init api=http://127.0.0.1:1")
	text, _ := os.ReadFile("apiproxy.yaml")
	if doc, _, err := config.Parse(text); err != nil || doc.Providers["api"].CacheMode != config.CacheRFC9111 {
		t.Errorf("%v:\n%s", err, text)
	}
}

func TestInitRefusesAKeyInAURL(t *testing.T) {
	t.Chdir(t.TempDir())
	if code, _, problems := newShell(t).run("init alchemy-free=https://a1b2c3d4e5f6a7b8.example/v2"); code != Done {
		t.Errorf("a random host: exit code %d: %s", code, problems)
	}
	t.Chdir(t.TempDir())
	const key = "aB3dE5fG7hI9jK1lM3nO5"
	for _, words := range []string{"api=https://a.example/v2/", "alchemy-free --upstream https://a.example/"} {
		code, _, problems := newShell(t).run("init " + words + key)
		files, _ := os.ReadDir(".")
		if code != Misused || len(files) > 0 || strings.Contains(problems, key) || !strings.Contains(problems, "url_has_no_key") {
			t.Errorf("%s: exit code %d, files %v: %s", words, code, files, problems)
		}
	}
}

func TestInitLeavesPacingOff(t *testing.T) {
	for _, preset := range []string{"coingecko-demo", "zerion-demo", "zerion-developer", "coingecko-analyst", "alchemy-free"} {
		t.Chdir(t.TempDir())
		_, out, _ := newShell(t).run("init " + preset)
		text, _ := os.ReadFile("apiproxy.yaml")
		doc, _, err := config.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		isSmall := preset != "coingecko-analyst" && preset != "alchemy-free"
		if doc.Providers[vendorOf(preset)].StretchTTL != nil || strings.Contains(out, pacingLine) != isSmall || !strings.Contains(string(text), "# "+pacingLine) {
			t.Errorf("%s:\n%s%s", preset, out, text)
		}
	}
}

func TestInitAdvisesTheServiceForItsFile(t *testing.T) {
	defer func(file, unit string) { serviceFile, serviceUnit = file, unit }(serviceFile, serviceUnit)
	for _, row := range []struct {
		args            string
		hasUnit, advise bool
	}{{"", true, true}, {"", false, false}, {"-f other.yaml", true, false}, {"-o json", true, false}} {
		dir := t.TempDir()
		t.Chdir(dir)
		serviceFile, serviceUnit = filepath.Join(dir, "apiproxy.yaml"), filepath.Join(dir, "missing")
		if row.hasUnit {
			serviceUnit = dir
		}
		_, out, _ := newShell(t).run("init openai " + row.args)
		if strings.Contains(out, "systemctl enable --now api-proxy") != row.advise || strings.Contains(out, " run") == row.advise {
			t.Errorf("%+v: %s", row, out)
		}
	}
}

func TestInitSetsUpADevelopmentChainWithoutKeyOrCache(t *testing.T) {
	for word, upstream := range map[string]string{"anvil": "http://127.0.0.1:8545", "Hardhat": "http://127.0.0.1:8545", "ganache=http://127.0.0.1:7545": "http://127.0.0.1:7545"} {
		t.Chdir(t.TempDir())
		code, out, problems := newShell(t).run("init " + word)
		text, _ := os.ReadFile("apiproxy.yaml")
		env, _ := os.ReadFile(".env")
		doc, _, err := config.Parse(text)
		if code != Done || err != nil || strings.Contains(out, "YOUR_KEY") || strings.Contains(string(env), "=") {
			t.Fatalf("%s: exit code %d, %v\n%s%s%s", word, code, err, out, problems, env)
		}
		name, _, _ := strings.Cut(strings.ToLower(word), "=")
		if p := doc.Providers[name]; p.Upstream != upstream || p.CacheMode != config.CacheOff {
			t.Errorf("%s:\n%s", word, text)
		}
	}
}
