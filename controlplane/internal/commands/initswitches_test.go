package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/shared/cli"
)

func TestInitClosesOnlyNewInstallations(t *testing.T) {
	const mine = "OPENAI_API_KEY=mine" // It has no line end.
	for name, c := range map[string]struct {
		files                map[string]string
		variable, want, says string
	}{
		"no file":             {want: "true"},
		"the key came first":  {files: map[string]string{".env": mine}, want: "true", says: "Added APIPROXY_BIND_KEYS=true and APIPROXY_REFUSE_WEB_PAGES=true to"},
		"turned off":          {files: map[string]string{".env": mine + "\nAPIPROXY_BIND_KEYS=false"}, want: "false", says: "Added APIPROXY_REFUSE_WEB_PAGES=true to"},
		"in the environment":  {files: map[string]string{".env": mine}, variable: "true", says: "Added APIPROXY_REFUSE_WEB_PAGES=true to"},
		"its data exists":     {files: map[string]string{".env": mine, "apiproxy-data/x": ""}, says: "an existing installation uses it"},
		"other data exists":   {files: map[string]string{".env": mine, "old-data/controller/x": ""}, says: "an existing installation uses it"},
		"it is Compose's too": {files: map[string]string{".env": mine, "deploy/compose.ha.yml": ""}, says: "an existing installation uses it"},
		"a virtualenv":        {files: map[string]string{".env/pyvenv.cfg": ""}, says: "To protect your keys, set APIPROXY_BIND_KEYS=true"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for path, text := range c.files {
				os.MkdirAll(filepath.Dir(path), 0o700)
				os.WriteFile(path, []byte(text), 0o600)
			}
			s := newShell(t)
			s.env["APIPROXY_BIND_KEYS"] = c.variable
			code, out, problems := s.run("init openai")
			variables, err := cli.FindEnvFile(".").Read()
			if code != Done || err != nil || variables["APIPROXY_BIND_KEYS"] != c.want || !strings.Contains(out+problems, c.says) {
				t.Errorf("exit code %d, %v, %v:\n%s%s", code, err, variables, out, problems)
			}
			if c.files[".env"] != "" && variables["OPENAI_API_KEY"] != "mine" {
				t.Errorf("the key is lost: %v", variables)
			}
		})
	}
}

func TestChangesPrintTheLineThatPermitsAKey(t *testing.T) {
	const line = "set K_HOSTS=api.example.com"
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := `{"revision":2}`
		if strings.HasSuffix(r.URL.Path, "/status") {
			body = `{"nodes":[{}],"providers":{"openai":{"credential":"not permitted"}},"not_permitted":{"a":"` + line + `","b":"` + line + `"}}`
		}
		io.WriteString(w, body)
	}))
	defer controller.Close()
	for command, want := range map[string]int{"providers add openai": 1, "config restore 1 --wait": 1, "providers add openai --dry-run": 0} {
		s := newShell(t)
		s.env["APIPROXY_SERVER"] = controller.URL
		code, _, problems := s.run(command)
		if code != Done || strings.Count(problems, line) != want || strings.Contains(problems, "missing") {
			t.Errorf("%s: exit code %d: %s", command, code, problems)
		}
	}
}
