// These tests check the presets against fake vendors in virtual time. The fakes follow the
// vendors' documents and recorded responses: never copy a value from the catalog.

package features

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// vendorLatency is long enough for simultaneous requests to overlap at the vendor.
const vendorLatency = 100 * time.Millisecond

// vendor is a fake vendor behind a proxy that knows it as the provider "api".
type vendor struct {
	*e2e.Cluster
	mu       sync.Mutex
	arrivals []string // Each has the target and the body of a request.
}

// respondFunc writes a vendor's response. Calls of it do not overlap.
type respondFunc func(w http.ResponseWriter, r *http.Request, body string)

// upstreamOf returns the real upstream of a preset.
func upstreamOf(t *testing.T, preset string) *url.URL {
	t.Helper()
	upstream, err := url.Parse(e2e.Document(t, "providers: {api: {preset: "+preset+"}}").Providers["api"].Upstream)
	rig.Must(t, err)
	return upstream
}

// startVendor runs one node with a preset of which only the host and the key's variable are replaced.
func startVendor(t *testing.T, preset string, respond respondFunc) *vendor {
	t.Helper()
	return startVendorNodes(t, 1, preset, respond)
}

func startVendorNodes(t *testing.T, nodes int, preset string, respond respondFunc, changes ...func(*cluster.Options)) *vendor {
	t.Helper()
	v := new(vendor)
	server := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		time.Sleep(vendorLatency) // virtual
		v.mu.Lock()
		defer v.mu.Unlock()
		v.arrivals = append(v.arrivals, r.RequestURI+" "+string(body))
		w.Header().Set("Content-Type", "application/json")
		respond(w, r, string(body))
	}))
	secret := "value_env"
	if strings.HasPrefix(preset, "zerion") {
		secret = "username_env"
	}
	const format = "proxy: {cache_size: 16MiB}\nproviders: {api: {preset: %s, upstream: %q, auth: {%s: ZERION_API_KEY}}}"
	v.Cluster = e2e.Start(t, nodes, fmt.Sprintf(format, preset, server.URL+upstreamOf(t, preset).Path, secret), changes...)
	return v
}

// send makes a GET, or a POST if there is a body.
func (v *vendor) send(target, body string) e2e.Answer {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	return v.Client.Send(method, v.URL(0)+"/api"+target, body)
}

// received counts the requests at the vendor that contain a text.
func (v *vendor) received(text string) (n int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, arrival := range v.arrivals {
		if strings.Contains(arrival, text) {
			n++
		}
	}
	return n
}

// counted is the use of the plan's longest window.
func (v *vendor) counted() float64 {
	time.Sleep(2 * time.Second) // virtual; the status follows the reports.
	return v.Nodes[0].Status().Providers["api"].Accounts[0].Windows[0].Used
}

// reply writes a response. Each header is "Name: value".
func reply(w http.ResponseWriter, status int, body string, headers ...string) {
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		w.Header().Add(name, value)
	}
	w.WriteHeader(status)
	io.WriteString(w, body)
}

// call is a JSON-RPC call with one parameter.
func call(method string, parameter any) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":["%v"]}`, method, parameter)
}
