package browser

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/testkit"
)

// requestingPage causes a request in each way that needs no click. It sends no Referer.
const requestingPage = `<!doctype html><meta name="referrer" content="no-referrer"><body><script>
const base = location.hash.slice(1) + "/";
const add = (tag, properties) => document.body.appendChild(Object.assign(document.createElement(tag), properties));
for (const tag of ["img", "script", "iframe", "video", "embed"]) add(tag, {src: base + tag});
for (const rel of ["stylesheet", "prefetch", "preload", "modulepreload"]) add("link", {rel, as: "script", href: base + rel});
add("object", {data: base + "object"});
add("p", {textContent: "x", style: 'background: url("' + base + 'css")'});
for (const method of ["get", "post"]) {
  add("iframe", {name: method});
  add("form", {method, target: method, action: base + method}).submit();
}
for (const mode of ["cors", "no-cors"]) fetch(base + mode, {mode}).catch(() => {});
fetch(base + "language", {mode: "no-cors", headers: {"Accept-Language": ""}}).catch(() => {});
navigator.sendBeacon(base + "beacon");
new EventSource(base + "events");
new WebSocket(base.replace("http", "ws") + "socket");
add("script", {type: "speculationrules", textContent: JSON.stringify({prefetch: [{urls: [base + "speculation"]}], prerender: [{urls: [base + "prerender"]}]})});
onload = () => window.done = true;
</script>`

func TestOtherSitesSpendNothingAtAnyLocalAddress(t *testing.T) {
	t.Parallel()
	b := browser(t)
	provider := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the provider got %s", r.URL)
	}))
	defer provider.Close()
	doc := e2e.Document(t, `providers: {api: {websocket: {}, upstream: "`+provider.URL+`"}}`)
	n := e2e.StartNode(t, doc, slog.LevelError, func(o *node.Options) { o.RefuseWebPages = true })

	// The front shows which requests the node has decided.
	var decided sync.Map
	toNode := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.Addr().String()})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		toNode.ServeHTTP(w, r)
		decided.Store(r.URL.Path, true)
	}))
	defer front.Close()
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, requestingPage) }))
	defer site.Close()

	for i, host := range []string{"127.0.0.1", "localhost", "a.localhost", "0.0.0.0", "[::ffff:127.0.0.1]"} {
		p, err := b.Open(fmt.Sprint(site.URL, "/#", strings.Replace(front.URL, "127.0.0.1", host, 1), "/api/", i), Screen{})
		testkit.Must(t, err)
		testkit.Must(t, p.Wait("the page has loaded", "window.done === true"))
		p.Close()
	}
	var paths []string
	for path := range decided.Range {
		paths = append(paths, path.(string))
	}
	slices.Sort(paths)
	t.Log(paths)
	if !slices.Contains(paths, "/api/0/img") {
		t.Error("the page has not reached the node")
	}
}
