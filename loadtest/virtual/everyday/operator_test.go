package everyday

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/seeded"
)

type action struct {
	name string
	do   func()
}

// operate does one of the things that docs/operations.md describes.
func (r *run) operate() {
	all := []action{{"raise a limit", r.raiseLimit}, {"add a caller", r.addCaller}, {"reload", r.reload}, {"purge", r.purge}}
	if r.kind == oneProcess {
		all = append(all, action{"restart", r.restartProcess}, action{"restart", r.restartProcess})
	} else {
		n := r.minNodes + r.dice.IntN(r.maxNodes-r.minNodes+1)
		scale := action{"scale out", func() { r.scale(n) }}
		if n < len(r.pods) {
			scale.name = "scale in"
		}
		for range 2 {
			all = append(all, scale, action{"roll out", r.rollOut}, action{"restart the controller", r.restartController})
		}
		all = append(all, action{"rotate the NATS secret", r.rotateSecret})
	}
	if chosen := slices.DeleteFunc(slices.Clone(all), func(a action) bool { return a.name != *only }); len(chosen) > 0 {
		all = chosen
	}
	a := seeded.Pick(r.dice, all...)
	r.act(a.name, a.do)
}

func (r *run) act(name string, do func()) {
	r.Note("%s, with %d nodes", name, len(r.pods))
	r.mu.Lock()
	r.doing, r.doneAt = name, time.Time{}
	r.mu.Unlock()
	do()
	r.mu.Lock()
	r.doneAt = time.Now()
	r.mu.Unlock()
	r.Note("done, with %d nodes", len(r.pods))
}

// scale starts new nodes together, and stops old ones in turn.
func (r *run) scale(n int) {
	first := len(r.pods)
	for len(r.pods) < n {
		rig.Must(r.t, r.cluster.AddNode())
	}
	for i := first; i < n; i++ {
		r.admit(i)
	}
	for len(r.pods) > n {
		r.remove(r.dice.IntN(len(r.pods)))
	}
}

// rollOut replaces each node as deploy/rollout.sh and the Kubernetes Deployment do.
func (r *run) rollOut() {
	for range len(r.pods) {
		r.scale(len(r.pods) + 1)
		time.Sleep(r.settle) // virtual
		r.remove(0)
	}
}

func (r *run) restartController() {
	r.beginOutage()
	defer r.endOutage()
	rig.Must(r.t, r.cluster.StopController(context.Background()))
	length := cmp.Or(*down, seeded.Pick(r.dice, time.Second, 3*time.Second, 15*time.Second))
	time.Sleep(length) // virtual
	ready := slices.DeleteFunc(slices.Clone(r.pods), func(p *pod) bool { return p.Unready() != "" })
	r.Note("the controller was down for %v; %d nodes are ready", length, len(ready))
	rig.Must(r.t, r.cluster.StartController())
}

// rotateSecret follows docs/operate/security.md.
func (r *run) rotateSecret() {
	rig.Must(r.t, os.WriteFile(r.previousFile, read(r.t, r.secretFile), 0o600))
	rig.Must(r.t, os.WriteFile(r.secretFile, []byte(rand.Text()), 0o600))
	time.Sleep(10 * time.Second) // virtual
	if advice := clustertest.LinkAdvice(r.cluster.Controller.Status()); len(advice) > 0 {
		r.find("rotation", "the status still has the advice %q", advice)
	}
	rig.Must(r.t, os.Remove(r.previousFile))
}

// restartProcess restarts apiproxy run. Nothing listens meanwhile, so the clients pause.
func (r *run) restartProcess() {
	p := r.pods[0]
	r.withdraw(p)
	time.Sleep(time.Second) // virtual
	rig.Must(r.t, p.Stop(context.Background()))
	rig.Must(r.t, r.cluster.StopController(context.Background()))
	time.Sleep(time.Second) // virtual
	rig.Must(r.t, r.cluster.StartController())
	rig.Must(r.t, r.cluster.RestartNode(0))
	r.cluster.Converged(1)
	r.admit(0)
}

func (r *run) raiseLimit() {
	r.raised++
	name := seeded.Pick(r.dice, slices.Sorted(maps.Keys(r.rates))...)
	rate := int(r.rates[name]) * (10 + r.raised) / 10
	limit := name
	if name != "global" && name != "per_ip" {
		limit = "per_provider/" + name
	}
	r.Note("%s becomes %d", limit, rate)
	r.call(http.MethodPut, "/limits/"+limit+"?wait=5s", fmt.Sprintf(`{"rate":%d,"burst":%d}`, rate, 2*rate))
}

func (r *run) addCaller() {
	r.edits++
	var added struct{ Token struct{ Secret string } }
	body := r.call(http.MethodPost, fmt.Sprintf("/callers/service-%d?wait=5s", r.edits), "{}")
	if err := json.Unmarshal([]byte(body), &added); err != nil || added.Token.Secret == "" {
		r.t.Fatalf("no token in %s", body)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.token = added.Token.Secret
}

// reload applies a harmless edit of the file. In Kubernetes the controller finds it by itself.
func (r *run) reload() {
	r.edits++
	before, after, _ := strings.Cut(string(r.file), "\ncallers:\n")
	edited := fmt.Sprintf("%s\ncallers:\n  from-file-%d: {addresses: [192.0.2.0/24]}\n%s", before, r.edits, after)
	rig.Must(r.t, os.WriteFile(r.path, []byte(edited), 0o600))
	if r.kind != kubernetes {
		r.call(http.MethodPost, "/config/reload", "")
	}
}

func (r *run) purge() { r.call(http.MethodPost, "/cache/purge", `{"prefix":"/"}`) }

func (r *run) call(method, path, body string) string {
	a, err := r.cluster.Client.Try(method, r.cluster.ControlURL()+"/api/v1"+path, body, "Content-Type", "application/json", "Authorization", "Bearer "+adminToken)
	if err != nil || a.Status/100 != 2 {
		r.find("command", "%s %s: %d %s %v", method, path, a.Status, a.Body, err)
	}
	return a.Body
}
