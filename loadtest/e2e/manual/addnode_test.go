package manual

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/waittest"
)

// addNode runs the command that the demo has printed. After the page, it checks the limit and presses Ctrl-C.
func (r *reader) addNode() {
	script, err := r.demo.Find(regexp.MustCompile(`Add a node.*: sh '(.*)'\n`))
	rig.Must(r.t, err)
	provider, err := r.demo.Find(regexp.MustCompile(`respond at http://(\S+)\. `))
	rig.Must(r.t, err)
	r.actual = append(r.actual, "127.0.0.1:9100", provider)
	secret, err := os.Stat(filepath.Join(filepath.Dir(script), "nats-secret"))
	rig.Must(r.t, err)
	if secret.Mode().Perm() != 0o600 {
		r.t.Errorf("the secret has the mode %v", secret.Mode())
	}
	node, err := rig.Run("/bin/sh", []string{"PATH=" + os.Getenv("PATH")}, script)
	r.await(node, err, 4)
	client := e2e.NewClient(r.t)
	r.t.Cleanup(func() {
		r.checkZerionsRate(client.Get("http://" + provider + "/_control/arrivals?provider=zerion").Body)
		rig.Must(r.t, node.Signal(syscall.SIGINT))
		waittest.Until(r.t, "the added node has left", func() bool {
			return node.Ended() && strings.Contains(client.Get("http://"+r.controller+"/api/v1/nodes").Body, `"left":true`)
		}, node.Output)
	})
}

// checkZerionsRate requires that the page's twelve requests, sent one after another, were served at 3 a second.
func (r *reader) checkZerionsRate(body string) {
	var seen struct{ Arrivals []fakeprovider.Arrival }
	rig.Must(r.t, json.Unmarshal([]byte(body), &seen))
	var times []int64
	for _, a := range seen.Arrivals {
		isOfPage := strings.Contains(a.Path, "/wallets/0xa") || strings.Contains(a.Path, "/wallets/0xb")
		if isOfPage && a.Authorized && a.Status == http.StatusOK {
			times = append(times, a.NS)
		}
	}
	if len(times) != 12 || time.Duration(times[11]-times[0]) < 3*time.Second {
		r.t.Errorf("want 12 arrivals over at least 3 s: %s", body)
	}
}
