package cluster

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// awaitPolls waits for the two polls after which a replaced file applies.
func awaitPolls() { time.Sleep(2100 * time.Millisecond) } // virtual

// keyedUpstream accepts only the key that accepted holds.
func keyedUpstream(t *testing.T, key string) (url string, accepted *atomic.Value) {
	accepted = new(atomic.Value)
	accepted.Store(key)
	return e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Key") != accepted.Load() {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})).URL, accepted
}

func keyFileConfig(upstream, keyFile string) string {
	return fmt.Sprintf(`
rate_limit: {}
plans: {p: {windows: {month: {limit: 1M, per: month}}, signals: [{status: 401, means: bad_key}]}}
providers: {up: {upstream: %q, auth: {type: header, header: x-key, value_file: %q}, plan: p}}
`, upstream, keyFile)
}

func wantStatus(t *testing.T, c *e2e.Client, when string, want int, urls []string, header ...string) {
	t.Helper()
	for _, url := range urls {
		if a, err := c.Try("GET", url, "", header...); err != nil || a.Status != want {
			t.Errorf("%s: %s gives %d %.200s %v, want %d", when, url, a.Status, a.Body, err, want)
		}
	}
}

func TestReplacedKeyFile(t *testing.T) {
	for name, kind := range map[string]func(*cluster.Options){"standalone": func(*cluster.Options) {}, "cluster": e2e.Controlled} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			files := clustertest.NewFiles(t)
			upstream, accepted := keyedUpstream(t, "first-key")
			c := e2e.Start(t, 2, keyFileConfig(upstream, files.Write("key", "first-key\n")), kind)
			urls := c.URLs("/up/x")
			wantStatus(t, c.Client, "at first", 200, urls)

			files.Write("key", "second-key\n")
			awaitPolls()
			accepted.Store("second-key")
			wantStatus(t, c.Client, "after a replacement", 200, urls)

			// After a long rejection, the next trial of the key is minutes away.
			accepted.Store("third-key")
			for range 40 {
				c.Client.Get(urls[0])
				time.Sleep(2 * time.Second) // virtual
			}
			files.Write("key", "third-key\n")
			awaitPolls()
			time.Sleep(time.Second) // virtual; the controller hears of it
			wantStatus(t, c.Client, "after the replacement of a rejected key", 200, urls)

			files.Remove("key")
			awaitPolls()
			wantStatus(t, c.Client, "without the file", 200, urls)
			if c.Controller != nil {
				if a := c.Client.Send("PUT", c.ControlURL()+"/api/v1/limits/global?wait=5s", `{"rate":999}`); !strings.Contains(a.Body, `"applied":2`) {
					t.Fatal(a.Body)
				}
				time.Sleep(time.Second) // virtual; the nodes get shares of the new limit
				wantStatus(t, c.Client, "after a revision without the file", 200, urls)
			}
			rig.Must(t, c.Nodes[0].Reload())
			wantStatus(t, c.Client, "after a reload without the file", 503, urls[:1])
			files.Write("key", "third-key\n")
			awaitPolls()
			wantStatus(t, c.Client, "when the file is back", 200, urls)
		})
	}
}

func TestReplacedKeyLeavesTheConfigurationFileAlone(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		files := clustertest.NewFiles(t)
		upstream, accepted := keyedUpstream(t, "first-key")
		yaml := keyFileConfig(upstream, files.Write("key", "first-key"))
		c := e2e.Start(t, 1, yaml, func(o *cluster.Options) { o.ConfigFile = files.Write("config.yaml", yaml) })
		files.Write("config.yaml", yaml+"proxy: {unknown_callers: refuse}\n") // The callers are still to be written.
		files.Write("key", "second-key")
		accepted.Store("second-key")
		awaitPolls()
		wantStatus(t, c.Client, "during the edit", 200, c.URLs("/up/x"))
	})
}

func TestReplacedCallerToken(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const old, replacement = "the-old-token-of-web", "the-new-token-of-web"
		files := clustertest.NewFiles(t)
		b := start(t, 2, fmt.Sprintf("proxy: {unknown_callers: refuse}\ncallers: {web: {tokens: [{value_file: %q}]}}", files.Write("token", old)))
		files.Write("token", replacement)
		awaitPolls()
		wantStatus(t, b.Admin.Client, "the old token", 401, b.URLs("/zerion/test"), "X-Proxy-Token", old)
		wantStatus(t, b.Admin.Client, "the new token", 200, b.URLs("/zerion/test"), "X-Proxy-Token", replacement)
	})
}

func TestReplacedAdminTokens(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const admin, oldNamed, newNamed = "a-new-and-long-admin-token", "the-old-token-of-vera", "the-new-token-of-vera"
		files := clustertest.NewFiles(t)
		b := start(t, 1, clustertest.HighLimits, func(o *cluster.Options) {
			o.Control = func(o *controller.Options) {
				o.AdminTokenFile = files.Write("admin", clustertest.Token)
				o.TokensFile = files.Write("tokens", "vera viewer "+oldNamed)
			}
		})
		want := func(when string, statuses map[string]int) {
			t.Helper()
			for token, status := range statuses {
				wantStatus(t, b.Admin.Client, when+", "+token, status, []string{b.ControlURL() + "/api/v1/audit"}, "Authorization", "Bearer "+token)
			}
		}
		request, _ := http.NewRequestWithContext(t.Context(), "GET", b.ControlURL()+"/api/v1/events", nil)
		request.Header.Set("Authorization", "Bearer "+clustertest.Token)
		stream, err := b.Do(request)
		if err != nil || stream.StatusCode != 200 {
			t.Fatal(stream, err)
		}
		defer stream.Body.Close()

		files.Write("admin", admin+"\n")
		files.Write("tokens", "vera viewer "+newNamed)
		awaitPolls()
		if _, err := io.ReadAll(stream.Body); err != nil {
			t.Errorf("the event stream of the old token does not end: %v", err)
		}
		want("replaced", map[string]int{clustertest.Token: 401, oldNamed: 401, admin: 200, newNamed: 200})

		files.Remove("admin")
		files.Write("tokens", "vera viewer")
		awaitPolls()
		_ = b.Controller.Reload() // It refuses the tokens file.
		want("unusable files", map[string]int{"": 401, admin: 200, newNamed: 200})

		files.Write("admin", "short")
		_ = b.Controller.Reload()
		want("a reload", map[string]int{admin: 401, "short": 200, newNamed: 200})

		log := b.Log("controller", "control.log")
		for text, count := range map[string]int{
			"admin token replaced": 2, "named tokens replaced": 1, "the changed tokens file cannot be used": 1,
			`"name":"admin token"`: 2, admin: 0, newNamed: 0,
		} {
			if got := strings.Count(log, text); got != count {
				t.Errorf("the log has %q %d times, want %d:\n%s", text, got, count, log)
			}
		}
	})
}

// overTLS sends a request on a new connection, and returns the serial number of the server's certificate too.
func overTLS(t *testing.T, c *e2e.Client, url, token string) (status int, body string, serial int64) {
	t.Helper()
	transport := &http.Transport{DialContext: c.Transport.DialContext, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	request, _ := http.NewRequestWithContext(t.Context(), "GET", strings.Replace(url, "http:", "https:", 1), nil)
	request.Header.Set("X-Proxy-Token", token)
	response, err := transport.RoundTrip(request)
	rig.Must(t, err)
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text), response.TLS.PeerCertificates[0].SerialNumber.Int64()
}

func TestRenewedCertificates(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const day = 24 * time.Hour
		files := clustertest.NewFiles(t)
		cert, key := files.Renew("port", 1, 13*day)
		b := start(t, 1, clustertest.HighLimits, func(o *cluster.Options) {
			o.Control = func(o *controller.Options) { o.TLSCert, o.TLSKey = cert, key }
			o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.TLSCert, o.TLSKey = 0, cert, key }
		})
		want := func(serial int64, expiry time.Time, advice string) {
			t.Helper()
			time.Sleep(5 * time.Second) // virtual; two polls and a report
			for base, prefix := range map[string]string{b.URL(0): "api_proxy", b.ControlURL(): "api_proxy_control"} {
				_, page, got := overTLS(t, b.Admin.Client, base+"/metrics", "")
				metric := e2e.Series(t, page)[prefix+`_certificate_expiry_timestamp_seconds{certificate="listen"}`]
				if got != serial || int64(metric) != expiry.Unix() {
					t.Errorf("%s: certificate %d until %.0f, want %d until %d", prefix, got, metric, serial, expiry.Unix())
				}
			}
			var subjects []string
			for _, p := range append(b.Controller.Status().Advice, b.Nodes[0].Status().Advice...) {
				if p.Kind == "certificate_expires" {
					subjects = append(subjects, p.Subjects...)
				}
			}
			if got := strings.Join(subjects, " "); got != advice {
				t.Errorf("the advice is about %q, want %q", got, advice)
			}
		}
		for serial, c := range []struct {
			life   time.Duration
			advice string
		}{{15 * day, ""}, {13 * day, "node-1/listen controller/listen node-1/listen"}, {90 * day, ""}} {
			files.Renew("port", int64(serial+2), c.life)
			want(int64(serial+2), time.Now().Add(c.life), c.advice)
		}
	})
}

func TestHalfRenewedCertificateBlocksNoRevision(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const token = "the-long-token-of-web"
		files := clustertest.NewFiles(t)
		certFile, keyFile := files.Renew("port", 1, time.Hour)
		yaml := fmt.Sprintf("proxy: {unknown_callers: refuse}\ncallers: {other: {addresses: [192.0.2.0/24]}, web: {tokens: [{value_file: %q}]}}", files.Write("token", token))
		b := start(t, 1, yaml, func(o *cluster.Options) {
			o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.TLSCert, o.TLSKey = 0, certFile, keyFile }
		})
		want := func(status int, serial int64) {
			t.Helper()
			if got, body, shown := overTLS(t, b.Admin.Client, b.URL(0)+"/zerion/test", token); got != status || shown != serial {
				t.Errorf("%d %s with certificate %d, want %d with %d", got, body, shown, status, serial)
			}
		}
		cert, key := files.Certificate(2, time.Hour)
		files.Write("port.crt", cert)
		awaitPolls()
		want(200, 1)
		b.API("DELETE", "/api/v1/callers/web?wait=5s", "")
		want(401, 1)
		files.Write("port.key", key)
		awaitPolls()
		want(401, 2)
	})
}
