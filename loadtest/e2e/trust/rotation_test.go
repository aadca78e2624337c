package trust

import (
	"crypto/tls"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
)

// rotateSecrets follows the manual for each secret that has a file, without any signal or restart.
func (l *lab) rotateSecrets() {
	l.client.Transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} // The test checks the serial number.
	urls := l.nodeURLs()
	traffic := rig.Load{Schedule: rig.Rate(20), Send: func(r rig.Request) rig.Response {
		response, err := l.client.Try(http.MethodGet, urls[r.Number%2]+"/keyed/data", "", "X-Proxy-Token", l.tokenOf(caller))
		return rig.Response{Status: response.Status, Body: response.Body, Err: err}
	}}.Start(l.t.Context())
	l.rotateKey()
	l.rotateCallerToken()
	l.rotateAPITokens()
	l.rotateNATSSecret()
	l.rotateOtherFiles()
	results := traffic.Stop()
	if refused := results.Without(http.StatusOK); len(refused) > 0 || len(results) < 20 {
		l.t.Errorf("%d of %d requests were refused during the rotations: %s", len(refused), len(results), refused.First())
	}
}

func (l *lab) nodeURLs() []string {
	return []string{l.Nodes[0].URL(), "https://" + l.Nodes[1].Addr}
}

// awaitAtNodes waits until each node responds to a token with a status.
func (l *lab) awaitAtNodes(event, token string, want int) {
	l.t.Helper()
	for _, url := range l.nodeURLs() {
		waittest.Until(l.t, event, func() bool {
			response, _ := l.client.Try(http.MethodGet, url+"/keyed/data", "", "X-Proxy-Token", token)
			return response.Status == want
		})
	}
}

func (l *lab) rotateKey() {
	old := l.values["filekey"][0]
	key := l.newValue("filekey")
	l.replace(l.path("filekey"), key)
	for i, url := range l.nodeURLs() {
		path := "/keyed/node-" + string(rune('1'+i))
		waittest.Until(l.t, "the new key", func() bool {
			l.statusOf(caller, url, "GET "+path)
			return slices.ContainsFunc(strings.Split(l.seen[atProvider].String(), requestSeparator), func(request string) bool {
				return strings.Contains(request, path) && strings.Contains(request, key)
			})
		})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.revokedKey = old
}

// rotateCallerToken uses the caller's second token, so that the application has time to change.
func (l *lab) rotateCallerToken() {
	old := l.tokenOf(caller)
	token := l.newValue("caller")
	l.replace(l.path("second-caller"), token)
	l.awaitAtNodes("the new token", token, http.StatusOK)
	l.setToken(caller, token)
	l.replace(l.path("caller"), l.newValue("caller"))
	l.awaitAtNodes("the end of the old token", old, http.StatusUnauthorized)
}

func (l *lab) rotateAPITokens() {
	old := []string{l.tokenOf(admin), l.tokenOf(operator)}
	l.writeAPITokens()
	for _, controller := range l.Controllers {
		for token, want := range map[string]int{old[0]: 401, old[1]: 401, l.tokenOf(admin): 200, l.tokenOf(operator): 200} {
			waittest.Until(l.t, "the new tokens of the API", func() bool {
				response, _ := l.client.Try(http.MethodGet, controller.URL()+"/api/v1/audit", "", "Authorization", "Bearer "+token)
				return response.Status == want
			})
		}
	}
	l.Token = l.tokenOf(admin)
}

func (l *lab) rotateNATSSecret() {
	old := l.tokenOf(node)
	secret := l.newToken(node, "nats")
	l.replace(l.path("previous-nats"), old)
	l.replace(l.path("controller-nats"), secret)
	l.awaitLogin("the new secret", secret, true)
	l.replace(l.path("nats"), secret)
	waittest.Until(l.t, "all nodes to use the new secret", func() bool {
		doc, err := l.controller.Status(l.t.Context())
		return err == nil && !slices.ContainsFunc(doc.Advice, func(p status.Problem) bool { return p.Kind == "node_previous_secret" })
	})
	rig.Must(l.t, os.Remove(l.path("previous-nats")))
	l.awaitLogin("the end of the old secret", old, false)
	l.call(http.MethodPut, "/api/v1/limits/global?wait=30s", `{"rate":1000,"burst":2000}`)
	rig.Must(l.t, l.AwaitNodes(l.t.Context(), len(l.Nodes)))
}

func (l *lab) awaitLogin(event, secret string, want bool) {
	l.t.Helper()
	for _, url := range l.natsURLs {
		waittest.Until(l.t, event, func() bool {
			conn, err := l.logIn(url, secret)
			conn.Close()
			return (err == nil) == want
		})
	}
}

func (l *lab) rotateOtherFiles() {
	hook, password := l.newValue("webhook"), l.newValue("egress")
	l.replace(l.path("webhook"), l.urls[atChat]+"/"+hook)
	l.replace(l.path("egress"), password)
	serial := l.writeCertificate()
	waittest.Until(l.t, "the new certificate", func() bool {
		conn, err := tls.Dial("tcp", l.Nodes[1].Addr, l.client.Transport.TLSClientConfig)
		rig.Must(l.t, err)
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.Int64() == serial
	})
	waittest.Until(l.t, "the new password of the egress proxy", func() bool {
		l.call(http.MethodPost, "/api/v1/breakers/far/reset", "") // The mock connects to no host.
		l.statusOf(caller, l.Nodes[0].URL(), "GET /far/data")
		return strings.Contains(withDecoded(l.seen[atEgress].String()), password)
	})
	waittest.Until(l.t, "the new URL of the webhook", func() bool {
		l.call(http.MethodPost, "/api/v1/notify/test", "")
		return strings.Contains(l.seen[atChat].String(), hook)
	})
}

// writeCertificate takes the line of PEM that has the private key for its marker.
func (l *lab) writeCertificate() (serial int64) {
	serial = int64(len(l.values["private"]) + 1)
	certificate, key := clustertest.NewFiles(l.t).Certificate(serial, 365*24*time.Hour)
	l.values["private"] = append(l.values["private"], strings.Split(key, "\n")[1])
	l.replace(l.path("certificate"), certificate)
	l.replace(l.path("private"), key)
	return serial
}
