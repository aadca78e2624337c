package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"apiproxy.internal/shared/config"
)

func folderWith(t *testing.T, configuration, env string) string {
	t.Helper()
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{"c.yaml": {Data: []byte(configuration)}, ".env": {Data: []byte(env)}})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestCommandsReadVariablesAsRunDoes(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent, _ := io.ReadAll(r.Body)
		_, _ = w.Write(encode(object{"warnings": []object{{"message": string(sent)}}}))
	}))
	defer echo.Close()
	for _, row := range []struct {
		preset, env, shell, want string
		code                     int
	}{
		{preset: "${PLAN:-zerion}", env: "PLAN=zerion-demo\nZERION_API_KEY=canary", want: "zerion-demo"},
		{preset: "${PLAN}", env: "PLAN=zerion-demo", shell: "zerion-developer", want: "zerion-developer"},
		{preset: "${PLAN:-zerion}", env: "canary", want: ".env: line 1"},
		{preset: "${PLAN}", env: "URL=${canary}\nPLAN=zerion-demo", want: "zerion-demo"},
		{preset: "${PLAN}", want: "the variable PLAN is not set", code: Failed},
		{preset: "${A_KEY}", env: "A_KEY=canary", want: "looks like a key", code: Failed},
	} {
		dir := folderWith(t, "providers: {p: {preset: '"+row.preset+"'}}", row.env)
		s := newShell(t)
		s.env = map[string]string{"APIPROXY_SERVER": echo.URL, "PLAN": row.shell}
		for _, command := range []string{"check ", "config diff -f ", "config apply -f "} {
			code, out, problems := s.run(command + filepath.Join(dir, "c.yaml"))
			if code != row.code || !strings.Contains(out+problems, row.want) {
				t.Errorf("%s%+v: exit code %d: %s%s", command, row, code, out, problems)
			}
		}
	}
}

func TestInitAsksOnlyForMissingKeys(t *testing.T) {
	t.Chdir(folderWith(t, "", "ZERION_API_KEY=canary"))
	_, out, _ := newShell(t).run("init zerion-demo alchemy-free")
	if strings.Contains(out, "ZERION_API_KEY") || !strings.Contains(out, "ALCHEMY_API_KEY") {
		t.Error(out)
	}
}

func TestWarningsNameTheLinesOfTheFile(t *testing.T) {
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent, _ := io.ReadAll(r.Body)
		_, warnings, _ := config.Parse(sent)
		_, _ = w.Write(encode(object{"warnings": warnings}))
	}))
	defer controller.Close()
	for _, port := range []string{"1", "${PORT}"} {
		dir := folderWith(t, `providers:
  p:
    upstream: "http://127.0.0.1:`+port+`"
    auth: {type: header, header: X-Key, value_env: P_KEY, template: "{{key}}"}`, "PORT=1")
		s := newShell(t)
		s.env = map[string]string{"APIPROXY_SERVER": controller.URL}
		for _, command := range []string{"config diff -f ", "config apply -f "} {
			_, _, problems := s.run(command + filepath.Join(dir, "c.yaml"))
			if !strings.Contains(problems, "line 4: providers.p.auth.template") {
				t.Errorf("%swith port %s: %s", command, port, problems)
			}
		}
	}
}
