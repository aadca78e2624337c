package check

import (
	"net/url"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestOnlyNodesReachUnreadyControllers(t *testing.T) {
	unready, nats := map[string]bool{}, ""
	for _, o := range build(t, "../overlays/three-controllers") {
		switch o := o.(type) {
		case *corev1.Service:
			unready[o.Name] = o.Spec.PublishNotReadyAddresses
		case *appsv1.Deployment:
			for _, e := range o.Spec.Template.Spec.Containers[0].Env {
				if u, err := url.Parse(e.Value); err == nil && e.Name == "APIPROXY_NATS_URL" {
					nats = u.Hostname()
				}
			}
		}
	}
	if unready["control-plane"] || !unready[nats] {
		t.Errorf("nodes use %q; Services with unready pods: %v", nats, unready)
	}
}
