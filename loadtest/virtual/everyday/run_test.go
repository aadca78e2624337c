package everyday

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/fakeprovider/sockets"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/host/hosttest"
)

const (
	adminToken = "everyday-token-0123456789"
	// appToken is the token of the caller that the Kubernetes overlay has.
	appToken = "everyday-app-token-0123456789"
	// latency is how long the providers take.
	latency = 80 * time.Millisecond
	// calm is the time between two actions of the operator.
	calm = 40 * time.Second
	// unused satisfies e2e.Start. Nothing runs it, because all members have another source.
	unused = "proxy: {cache_size: 0}"
)

// run is a story in progress.
type run struct {
	story
	seeded.History
	t        *testing.T
	dice     seeded.Dice // Only the operator uses it.
	cluster  *e2e.Cluster
	fake     *fakeprovider.Server
	upstream *e2e.Server
	path     string // of the configuration file
	// secretFile has the NATS secret, and previousFile the one before it during a rotation.
	secretFile, previousFile string
	// rates are the shipped limits in requests a second: global, per_ip and those of the providers.
	rates map[string]float64
	// pods are in the order of cluster.Nodes.
	pods    []*pod
	started int
	// raised and edits count the operator's changes.
	raised, edits int
	samples       []sample

	mu        sync.Mutex
	inService []*pod
	phase     phase
	token     string // The first client sends it once it is a caller.
	doing     string
	doneAt    time.Time      // It is zero during an action.
	sent      map[string]int // by provider
	findings  map[string]*finding
	outage    *outage // It is the latest one, or nil.
	// lastExcused is the end of each provider's latest refusal that the judge has excused.
	lastExcused map[string]time.Time
}

// pod is a node on a machine of its own. A new one has a new id, address and disk.
type pod struct {
	*node.Node
	name, url string
	host      *hosttest.Host
}

func play(t *testing.T, s story) {
	e2e.VirtualAt(t, s.start, func(t *testing.T) {
		r := &run{
			story: s, t: t, dice: seeded.NewDice(s.seed, 1), doing: "start",
			sent: map[string]int{}, findings: map[string]*finding{}, lastExcused: map[string]time.Time{},
		}
		defer r.report()
		r.begin()
		stop := r.startTraffic()
		defer stop()
		for range *days {
			r.enter(quiet)
			time.Sleep(*night) // virtual
			r.inspect()
			r.enter(busy)
			time.Sleep(calm) // virtual
			for range *actions {
				r.operate()
				time.Sleep(calm) // virtual
				r.checkStatus()
			}
			if len(r.pods) != r.usualNodes() {
				r.act("scale in", func() { r.scale(r.usualNodes()) })
				time.Sleep(calm) // virtual
			}
		}
		r.inspect()
		r.checkGrowth()
	})
}

func (r *run) usualNodes() int { return cmp.Or(*nodes, r.minNodes) }

func (r *run) begin() {
	r.fake = fakeprovider.New(fakeprovider.Options{})
	r.t.Cleanup(r.fake.Close)
	if r.plans != nil {
		rig.Must(r.t, r.fake.Subscribe(true, r.plans...))
	}
	feed := sockets.Feed(func(cost int) { r.fake.Charge("alchemy/default", config.Units(cost)*config.Unit) })
	r.upstream = e2e.NewServer(r.t, feed.Beside(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.fake.Handler().ServeHTTP(w, req)
		time.Sleep(latency) // virtual; the response is still in the server's buffer
	})))
	r.path = filepath.Join(r.t.TempDir(), "config.yaml")
	tokenFile := filepath.Join(r.t.TempDir(), "app-token")
	rig.Must(r.t, os.WriteFile(tokenFile, []byte(appToken), 0o600))
	r.file = bytes.ReplaceAll(r.file, []byte("/secrets/app-token"), []byte(tokenFile))
	r.addWebhook()
	rig.Must(r.t, os.WriteFile(r.path, r.file, 0o600))
	r.secretFile, r.previousFile = filepath.Join(r.t.TempDir(), "nats-secret"), filepath.Join(r.t.TempDir(), "nats-previous-secret")
	rig.Must(r.t, os.WriteFile(r.secretFile, []byte(rand.Text()), 0o600))
	r.readRates()
	r.cluster = e2e.Start(r.t, r.usualNodes(), unused, e2e.Controlled, func(o *cluster.Options) {
		o.RealProviders, o.Lookup, o.Token = true, r.lookup, adminToken
		o.Control, o.Node = r.controllerOptions, r.nodeOptions
	})
	for i := range r.pods {
		r.admit(i)
	}
	r.doneAt = time.Now()
}

// addWebhook adds a chat that gets all events.
func (r *run) addWebhook() {
	chat := e2e.NewServer(r.t, http.HandlerFunc(r.checkNotification))
	urlFile := filepath.Join(r.t.TempDir(), "webhook")
	rig.Must(r.t, os.WriteFile(urlFile, []byte(chat.URL), 0o600))
	r.file = fmt.Appendf(nil, "notify: [{url_file: %q}]\n%s", urlFile, r.file)
}

func (r *run) lookup(name string) (string, bool) {
	env := map[string]string{
		"ZERION_API_KEY": fakeprovider.DemoZerionKey, "COINGECKO_API_KEY": fakeprovider.DemoCoinGeckoKey, "ALCHEMY_API_KEY": fakeprovider.DemoAlchemyKey,
	}
	for _, plan := range r.plans {
		provider, _, _ := strings.Cut(plan, "-")
		env[strings.ToUpper(provider)+"_PLAN"] = plan
	}
	if strings.HasSuffix(name, "_API_KEY_HOSTS") { // The file on disk does not name the fake providers.
		return r.upstream.URL, true
	}
	value, ok := env[name]
	return value, ok
}

// readConfig changes nothing in the shipped file but the upstreams.
func (r *run) readConfig() (*config.Document, []config.Problem, error) {
	text, err := os.ReadFile(r.path)
	if err != nil {
		return nil, nil, err
	}
	doc, warnings, err := config.ParseOwnFile(text, r.lookup)
	if err != nil {
		return nil, warnings, err
	}
	return fakeprovider.Redirect(doc, r.upstream.Listener.Addr().String()), warnings, nil
}

func (r *run) readRates() {
	doc, _, err := r.readConfig()
	rig.Must(r.t, err)
	limits := map[string]*config.Limit{"global": doc.RateLimit.Global}
	maps.Copy(limits, doc.RateLimit.PerProvider)
	if perIP := doc.RateLimit.PerIP; perIP != nil {
		limits["per_ip"] = &perIP.Limit
	}
	r.rates = map[string]float64{}
	for name, limit := range limits {
		if limit != nil {
			requests, seconds := limit.Rate.PerSecond()
			r.rates[name] = float64(requests) / float64(seconds)
		}
	}
}

func (r *run) controllerOptions(o *controller.Options) {
	o.Source, o.SourceFiles = r.readConfig, []string{r.path}
	o.WatchConfig, o.ApplyFileAtStart = r.kind == kubernetes, r.kind == oneProcess
	o.BindKeys = true
	if r.kind != oneProcess {
		o.SecureLink, o.NATSSecret = true, string(read(r.t, r.secretFile))
		o.NATSSecretFile, o.NATSPreviousSecretFile = r.secretFile, r.previousFile
	}
}

func (r *run) nodeOptions(i int, o *node.Options) {
	o.DrainDelay, o.Alone = r.drainDelay, r.kind == oneProcess
	if i == len(r.pods) {
		r.started++
		name := fmt.Sprint("pod-", r.started)
		r.pods = append(r.pods, &pod{name: name, host: e2e.NewHost(r.t, name)})
	}
	p := r.pods[i]
	o.NodeID, o.Host = p.name, p.host
	o.DataDir, o.LogDir = filepath.Join(filepath.Dir(o.DataDir), p.name), filepath.Join(filepath.Dir(o.DataDir), "logs", p.name)
	o.BindKeys = true
	if r.kind == compose {
		o.BalancerAddress = "127.0.0.1"
	}
	if r.kind != oneProcess {
		o.SecureLink, o.NATSSecret, o.NATSSecretFile = true, string(read(r.t, r.secretFile)), r.secretFile
		o.Source = func() (*config.Document, []config.Problem, string, error) {
			doc, warnings, err := r.readConfig()
			return doc, warnings, "file", err
		}
	}
}

// admit sends traffic to a node that has started, as soon as the balancer finds it ready.
func (r *run) admit(i int) {
	p := r.pods[i]
	p.Node, p.url = r.cluster.Nodes[i], r.cluster.URL(i)
	for began := time.Now(); p.Unready() != ""; time.Sleep(r.readyEvery) { // virtual
		if time.Since(began) > 2*time.Minute {
			r.t.Fatalf("%s does not become ready: %s", p.name, p.Unready())
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inService = append(r.inService, p)
}

func (r *run) withdraw(p *pod) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inService = slices.DeleteFunc(r.inService, func(other *pod) bool { return other == p })
}

// remove stops a node as SIGTERM does, and discards its machine.
func (r *run) remove(i int) {
	p := r.pods[i]
	if r.kind == kubernetes { // The Service drops the pod during its preStop hook.
		r.withdraw(p)
		time.Sleep(r.preStop) // virtual
	}
	noticed := time.AfterFunc(r.readyEvery, func() { r.withdraw(p) })
	defer noticed.Stop()
	rig.Must(r.t, p.Stop(context.Background()))
	// The end of the process closes its connections, and then the address is gone.
	p.host.Kill()
	time.Sleep(2 * e2e.LinkDelay) // virtual
	p.host.Vanish()
	r.pods, r.cluster.Nodes = slices.Delete(r.pods, i, i+1), slices.Delete(r.cluster.Nodes, i, i+1)
	rig.Must(r.t, os.RemoveAll(filepath.Join(r.cluster.Dir, p.name)))
}
