package check

import (
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const (
	nodes       = "api-proxy"
	controllers = "control-plane"
	public      = "203.0.113.1"
	private     = "10.1.2.3"
)

// connection leads from pods with an app label to an IP address, an app, or namespace/app.
type connection struct {
	overlay  string // empty for all overlays
	from, to string
	port     int
}

// connections are those that each source file with a network client needs.
var connections = map[string][]connection{
	"dataplane/node/host.go": { // providers, their sockets and usage probes
		{"", nodes, public, 443}, {"", nodes, private, 3128}, {"", nodes, "proxies/squid", 3128}, {"", nodes, "kube-system/dns", 53}, {"demo", nodes, "fakeprovider", 9100},
	},
	"dataplane/internal/telemetry/tracing/export.go":              {{"", nodes, "collector", 4318}, {"", nodes, "monitoring/collector", 4318}, {"", nodes, public, 443}},
	"dataplane/internal/cache/tier/redistier/connect.go":          {{"redis", nodes, "redis", 6379}},
	"dataplane/internal/member/bus/dialer.go":                     {{"", nodes, controllers, 4222}, {"external-nats", nodes, "nats/nats", 4222}},
	"controlplane/internal/broker/connect.go":                     {{"external-nats", controllers, "nats/nats", 4222}, {"three-controllers", controllers, controllers, 6222}},
	"controlplane/controller/supervisor.go":                       {{"three-controllers", controllers, controllers, 8090}},
	"controlplane/controller/internal/prober/prober.go":           {{"", controllers, nodes, 8080}},
	"controlplane/cmd/apiproxy/internal/commands/providertest.go": {{"", controllers, nodes, 8080}},
	"controlplane/internal/notify/webhook/webhook.go": {
		{"", controllers, public, 443}, {"", controllers, private, 3128}, {"", controllers, "proxies/squid", 3128}, {"", controllers, "kube-system/dns", 53},
	},
	"controlplane/client/client.go":                           nil, // loopback
	"shared/cli/notify.go":                                    nil, // a Unix socket
	"controlplane/cmd/apiproxy/internal/intercept/forward.go": nil, // runs in the pod of an application
	"controlplane/internal/broker/embedded.go":                nil, // its own listener
	"shared/host/host.go":                                     nil, // dials for the files above
	"shared/host/hosttest/dial.go":                            nil, // in memory
}

func TestEveryClientIsListed(t *testing.T) {
	client := regexp.MustCompile(`(net|tls)\.Dialer[{)]|(net|tls)\.Dial(TCP|UDP|Unix|Timeout)?\(|http\.(Transport\{|Client\{|Default(Client|Transport)|Get\(|Post\()`)
	root := os.DirFS("../../..")
	for _, module := range []string{"dataplane", "controlplane", "shared"} {
		err := fs.WalkDir(root, module, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(root, path)
			if _, listed := connections[path]; listed != client.Match(text) {
				t.Errorf("%s: listed in connections: %t, has a network client: %t", path, listed, !listed)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestPoliciesAllowEveryConnection(t *testing.T) {
	overlays, _ := filepath.Glob("../overlays/*")
	for _, folder := range overlays {
		all := build(t, folder)
		for file, needed := range connections {
			for _, c := range needed {
				if (c.overlay == "" || c.overlay == filepath.Base(folder)) && !allowed(all, c) {
					t.Errorf("%s blocks %+v of %s", folder, c, file)
				}
			}
		}
		for _, from := range []string{nodes, controllers} {
			for _, c := range []connection{{"", from, private, 443}, {"", from, private, 8080}, {"", from, "169.254.1.1", 443}, {"", from, "169.254.1.1", 3128}} {
				if allowed(all, c) {
					t.Errorf("%s allows %+v", folder, c)
				}
			}
		}
	}
}

func TestEgressExample(t *testing.T) {
	text, err := os.ReadFile("../egress.example.yaml")
	if err != nil {
		t.Fatal(err)
	}
	all := append(build(t, "../base"), decode(t, "egress.example.yaml", text)...)
	if !allowed(all, connection{"", nodes, private, 8080}) || !allowed(all, connection{"", controllers, private, 8080}) {
		t.Error("the example opens no way to its address")
	}
}

// A configuration can name any variable and file, so each program takes whole Secrets of its own.
func TestAnyVariableAndFileCanBeGiven(t *testing.T) {
	check := func(spec corev1.PodSpec) {
		c := spec.Containers[0]
		variables := slices.ContainsFunc(c.EnvFrom, func(e corev1.EnvFromSource) bool {
			return e.SecretRef != nil && e.SecretRef.Name == "api-proxy-"+c.Name+"-env" && *e.SecretRef.Optional
		})
		files := slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool {
			return v.Name == "files" && v.Secret.SecretName == "api-proxy-"+c.Name+"-files" && *v.Secret.Optional
		})
		mounted := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "files" && m.MountPath == "/files" })
		if !variables || !files || !mounted {
			t.Errorf("%s lacks an optional Secret for variables or for /files", c.Name)
		}
	}
	for _, o := range build(t, "../overlays/three-controllers") {
		switch o := o.(type) {
		case *appsv1.Deployment:
			check(o.Spec.Template.Spec)
		case *appsv1.StatefulSet:
			check(o.Spec.Template.Spec)
		}
	}
}

// allowed evaluates the policies at both ends.
func allowed(all []any, c connection) bool {
	var out, in, guarded bool
	for _, o := range all {
		p, ok := o.(*networkingv1.NetworkPolicy)
		if !ok {
			continue
		}
		if selects(&p.Spec.PodSelector, "app", c.from) {
			for _, rule := range p.Spec.Egress {
				out = out || covers(rule.To, rule.Ports, c.to, c.port)
			}
		}
		if selects(&p.Spec.PodSelector, "app", c.to) && slices.Contains(p.Spec.PolicyTypes, networkingv1.PolicyTypeIngress) {
			guarded = true
			for _, rule := range p.Spec.Ingress {
				in = in || covers(rule.From, rule.Ports, c.from, c.port)
			}
		}
	}
	return out && (in || !guarded)
}

func covers(peers []networkingv1.NetworkPolicyPeer, ports []networkingv1.NetworkPolicyPort, peer string, port int) bool {
	return slices.ContainsFunc(ports, func(p networkingv1.NetworkPolicyPort) bool { return p.Port.IntValue() == port }) &&
		(len(peers) == 0 || slices.ContainsFunc(peers, func(p networkingv1.NetworkPolicyPeer) bool { return matches(p, peer) }))
}

func matches(p networkingv1.NetworkPolicyPeer, peer string) bool {
	if ip, err := netip.ParseAddr(peer); err == nil {
		contains := func(cidr string) bool { return netip.MustParsePrefix(cidr).Contains(ip) }
		return p.IPBlock != nil && contains(p.IPBlock.CIDR) && !slices.ContainsFunc(p.IPBlock.Except, contains)
	}
	namespace, app, foreign := strings.Cut(peer, "/")
	if !foreign {
		namespace, app = "api-proxy", peer
	}
	if p.NamespaceSelector == nil {
		return !foreign && selects(p.PodSelector, "app", app)
	}
	return selects(p.NamespaceSelector, corev1.LabelMetadataName, namespace) && (p.PodSelector == nil || selects(p.PodSelector, "app", app))
}

func selects(selector *metav1.LabelSelector, label, value string) bool {
	s, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && s.Matches(labels.Set{label: value})
}
