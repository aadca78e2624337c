package cluster

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/host/hosttest"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// refusals is how often NATS has refused something.
func (b *bench) refusals(reason string) float64 {
	return b.Metric(b.ControlURL(), `api_proxy_control_nats_refused_total{reason="`+reason+`"}`)
}

// A node with a wrong secret stays outside, is counted, and says why it is there.
func TestWrongSecret(t *testing.T) { e2e.Virtual(t, testWrongSecret) }

func testWrongSecret(t *testing.T) {
	b := start(t, 1, clustertest.HighLimits, func(o *cluster.Options) {
		o.Node = func(i int, o *node.Options) {
			o.DrainDelay = 0
			if i == 1 {
				o.NATSSecret = "wrong"
			}
		}
	})
	rig.Must(t, b.AddNode())
	b.Eventually("the refusal is counted", func() bool { return b.refusals("login") > 0 })
	if got := len(b.Controller.Status().Nodes); got != 1 {
		t.Errorf("%d nodes in the cluster", got)
	}
	if a := b.Get(b.URL(1) + "/ready"); a.Status != 503 {
		t.Errorf("/ready of a node without a configuration: %d", a.Status)
	}
	b.Eventually("the node's log tells", func() bool {
		return strings.Contains(b.Log("node-2", "error.log"), "check --nats-secret-file")
	})
	if log := b.Log("node-2", "error.log") + b.Log("controller", "control.log"); strings.Contains(log, b.Secret()) {
		t.Error("the secret is in a log")
	}
}

// hostDialer connects a NATS client through the network in memory.
type hostDialer struct{ host *hosttest.Host }

func (d hostDialer) Dial(network, address string) (net.Conn, error) {
	return d.host.DialContext(context.Background(), network, address)
}

// Whoever has a node's credentials can report as that node, and nothing else.
func TestNodeMayNotWrite(t *testing.T) { e2e.Virtual(t, testNodeMayNotWrite) }

func testNodeMayNotWrite(t *testing.T) {
	b := start(t, 1, clustertest.HighLimits)
	refused := make(chan error, 100)
	nc, err := nats.Connect("nats://"+b.Controller.NATSAddr(), nats.UserInfo("stranger", b.Secret()), nats.CustomInboxPrefix(wire.InboxPrefix("stranger")),
		nats.SetCustomDialer(hostDialer{b.Host}), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refused <- err }))
	rig.Must(t, err)
	defer nc.Close()
	before := b.refusals("permission")
	garbage := []byte(`{"v":1,"revision":99,"config":{}}`)
	subjects := []string{"$KV.cfg.current", "$KV.cfg.hold.zerion", "$KV.brk.zerion", "$KV.members.node-1", "$KV.ctl.leader",
		wire.ReportSubject("node-1"), wire.AnswerSubject("node-1"), "$JS.API.STREAM.DELETE.KV_cfg", "$JS.API.STREAM.PURGE.KV_cfg"}
	for _, subject := range subjects {
		rig.Must(t, nc.Publish(subject, garbage))
	}
	hear := []string{wire.AnswerSubject("node-1"), wire.ReportSubjects, "_INBOX.node-1.>", ">"}
	for _, subject := range hear {
		if _, err := nc.SubscribeSync(subject); err != nil {
			t.Fatal(err)
		}
	}
	rig.Must(t, nc.Flush())
	for i := range len(subjects) + len(hear) {
		select {
		case err := <-refused:
			if !errors.Is(err, nats.ErrPermissionViolation) {
				t.Errorf("refusal %d: %v", i, err)
			}
		case <-time.After(e2e.Patience):
			t.Fatalf("%d refusals, want %d", i, len(subjects)+len(hear))
		}
	}
	b.Eventually("all are counted", func() bool { return b.refusals("permission") == before+float64(len(subjects)+len(hear)) })

	// Its own report with another's name in it is not believed.
	r := wire.Report{Head: wire.Now(), Node: "node-1", Incarnation: "x", Nonce: 1, State: status.Live}
	for reason, data := range map[string][]byte{"foreign": wire.Encode(r), "unreadable": []byte("garbage")} {
		rig.Must(t, nc.Publish(wire.ReportSubject("stranger"), data))
		b.Eventually(reason+" is counted", func() bool {
			return b.Metric(b.ControlURL(), `api_proxy_control_reports_refused_total{reason="`+reason+`"}`) == 1
		})
	}
	b.Converged(1)
	if got := b.Controller.Status().Config.Revision; got != 1 {
		t.Errorf("revision %d", got)
	}
}

// A document that one node cannot use stays outside there: the old one goes on,
// the operator who waits is told why, a metric is raised.
func TestRefusedAtANode(t *testing.T) { e2e.Virtual(t, testRefusedAtANode) }

func testRefusedAtANode(t *testing.T) {
	b := start(t, 2, clustertest.HighLimits, func(o *cluster.Options) {
		o.Node = func(i int, o *node.Options) { o.DrainDelay, o.DebugAdmittedAt = 0, i == 1 }
	})
	events := b.ListenToEvents()
	o := b.Change("PATCH", "/api/v1/config?wait=3s", `{"providers":{"zerion":{"upstream":"https://api.zerion.io"}}}`, "X-Change-Reason", "go live")
	if o.Nodes != 2 || o.Applied != 1 || len(o.Pending) != 1 || o.Pending[0].ID != "node-2" || !strings.Contains(o.Pending[0].Reason, "--debug-admitted-at") {
		t.Fatalf("%+v", o)
	}
	events.Wait(t, "config_applied", "node-2")
	if got := b.Metric(b.URL(1), "api_proxy_config_refused_total"); got != 1 {
		t.Errorf("%v refusals are counted at the node", got)
	}
	if got := b.Metric(b.ControlURL(), "api_proxy_control_config_pending_nodes"); got != 1 {
		t.Errorf("%v nodes are behind, want 1", got)
	}
	if got := b.Nodes[1].Status().Config.Revision; got != o.Revision-1 {
		t.Errorf("the node runs revision %d, want %d", got, o.Revision-1)
	}
	if a := b.Get(b.URL(1) + "/zerion/test"); a.Status != 200 {
		t.Errorf("the old configuration answers %d", a.Status)
	}
	o = b.Change("PATCH", "/api/v1/config?wait=30s", `{"providers":{"zerion":{"upstream":"`+b.ProviderURL()+`/zerion"}}}`)
	if o.Applied != 2 {
		t.Errorf("mended: %+v", o)
	}
	b.Converged(2)
}
