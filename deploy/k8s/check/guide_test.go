package check

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// standIns print the commands that would need a registry or a cluster.
const standIns = `set -eu
docker() { echo "docker $*"; }
kubectl() { echo "kubectl $*"; }
curl() { echo "curl $*"; }
`

// followGuide runs the guide's steps in a folder, and returns what the stand-ins were given.
// edits are pairs of a text of the guide and its replacement.
func followGuide(t *testing.T, dir string, edits ...string) string {
	must(t, os.CopyFS(filepath.Join(dir, "deploy/k8s"), os.DirFS("..")))
	steps, _, _ := strings.Cut(readFile(t, "../../../docs/install/kubernetes.md"), "\n## Other overlays")
	script := standIns
	for _, block := range regexp.MustCompile("(?s)```bash\n(.*?)```").FindAllStringSubmatch(steps, -1) {
		script += strings.NewReplacer(edits...).Replace(block[1])
	}
	shell := exec.CommandContext(t.Context(), "bash", "-c", script)
	shell.Dir = dir
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func TestGuideLeadsToAServedRequest(t *testing.T) {
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprint(w, r.URL.Path, " has the key: ", r.Header.Get("X-Cg-Demo-Api-Key") == "YOUR_KEY")
	}))
	defer upstream.Close()
	dir := t.TempDir()
	commands := followGuide(t, dir)
	overlay := filepath.Join(dir, "my-proxy")
	replaceIn(t, filepath.Join(overlay, "config.yaml"), "    preset:", "    upstream: "+upstream.URL+"\n    preset:")
	k := newKubelet(t, commands)
	replaceIn(t, filepath.Join(overlay, "config.yaml"), "/secrets/", filepath.Join(k.dir, nodes)+"/secrets/")
	token := regexp.MustCompile(`curl .*X-Proxy-Token: (\w+)`).FindStringSubmatch(commands)[1]

	// The second round changes a plan, which the controller must apply to its stored configuration.
	for _, plan := range []string{"zerion-demo", "zerion-developer"} {
		t.Run(plan, func(t *testing.T) {
			replaceIn(t, filepath.Join(overlay, "kustomization.yaml"), "zerion-demo", plan)
			all := build(t, overlay)
			k.addConfigMaps(all)
			pods := map[string]corev1.PodTemplateSpec{
				nodes:       find[*appsv1.Deployment](t, all).Spec.Template,
				controllers: find[*appsv1.StatefulSet](t, all).Spec.Template,
			}
			for _, app := range []string{controllers, nodes} {
				if !find[*podMonitor](t, all).scrapes(pods[app], app) {
					t.Errorf("%s is not scraped as that job", app)
				}
				k.start(t, app, pods[app].Spec)
				awaitText(t, k.address[app]+"/ready", "")
			}
			for _, inForce := range []string{plan, "coingecko-demo", "alchemy-free"} {
				awaitText(t, k.address[controllers]+"/api/v1/accounts", `"plan":"`+inForce+`"`)
			}
			awaitText(t, k.address[nodes]+"/coingecko/api/v3/ping?proxy_token="+token, "/api/v3/ping has the key: true")
			awaitText(t, k.address["admin"]+"/metrics", "api_proxy_build_info")
			wantRefused(t, k.address[nodes], "/coingecko/api/v3/ping", "/status", "/metrics")
		})
	}
}

func find[T any](t *testing.T, all []any) (found T) {
	for _, o := range all {
		if match, ok := o.(T); ok {
			return match
		}
	}
	t.Fatalf("there is no %T", found)
	return found
}

func awaitText(t *testing.T, target, text string) {
	t.Helper()
	var body []byte
	polls := time.Tick(100 * time.Millisecond)
	for range 600 {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+target, nil)
		must(t, err)
		response, err := http.DefaultClient.Do(request)
		if err == nil {
			body, _ = io.ReadAll(response.Body)
			_ = response.Body.Close()
		}
		if err == nil && response.StatusCode == http.StatusOK && strings.Contains(string(body), text) {
			return
		}
		<-polls
	}
	t.Fatalf("%s does not return %q, but %s", target, text, body)
}

func wantRefused(t *testing.T, address string, paths ...string) {
	for _, path := range paths {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+path, nil)
		must(t, err)
		response, err := http.DefaultClient.Do(request)
		must(t, err)
		_ = response.Body.Close()
		if response.StatusCode/100 != 4 {
			t.Errorf("a stranger gets %d from %s", response.StatusCode, path)
		}
	}
}

func replaceIn(t *testing.T, file, old, replacement string) {
	text := readFile(t, file)
	if !strings.Contains(text, old) {
		t.Fatalf("%s lacks %q", file, old)
	}
	must(t, os.WriteFile(file, []byte(strings.ReplaceAll(text, old, replacement)), 0o600))
}

func readFile(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestGuideIsPrivateAndProductionKeepsItsBalancer(t *testing.T) {
	dir := t.TempDir()
	followGuide(t, dir)
	for overlay, want := range map[string]bool{filepath.Join(dir, "my-proxy"): false, "../overlays/production": true} {
		exposed := false
		for _, o := range build(t, overlay) {
			service, ok := o.(*corev1.Service)
			if ok && service.Spec.Type != "" && service.Spec.Type != corev1.ServiceTypeClusterIP {
				exposed = true
			}
		}
		if exposed != want {
			t.Errorf("%s is reachable from outside the cluster: %t, want %t", overlay, exposed, want)
		}
	}
}

func TestMonitoringKeepsOtherComponents(t *testing.T) {
	dir := t.TempDir()
	followGuide(t, dir, "overlays/secure]", "overlays/three-controllers]", "components: []", "components: [../deploy/k8s/components/secure]")
	all := build(t, filepath.Join(dir, "my-proxy"))
	pod := find[*appsv1.Deployment](t, all).Spec.Template
	if !find[*podMonitor](t, all).scrapes(pod, nodes) {
		t.Error("the nodes are not scraped")
	}
	if !strings.Contains(pod.String(), "APIPROXY_ADMIN_LISTEN") {
		t.Error("the nodes have lost the settings of components/secure")
	}
}
