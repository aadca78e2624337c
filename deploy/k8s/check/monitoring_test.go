package check

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var update = flag.Bool("update", false, "write the PrometheusRule from monitoring/alerts.yml")

// podMonitor and prometheusRule have those fields of the operator's types that the component uses.
type podMonitor struct {
	metav1.PartialObjectMetadata `json:",inline"`
	Spec                         struct {
		JobLabel            string
		Selector            metav1.LabelSelector
		PodMetricsEndpoints []struct{ Port, Interval string }
	}
}

type prometheusRule struct {
	metav1.PartialObjectMetadata `json:",inline"`
	Spec                         struct{ Groups []map[string]any }
}

const ruleHead = `# Generated from monitoring/alerts.yml, because Kustomize reads no file outside this folder:
#   GOWORK=off go -C deploy/k8s/check test -run TestRules -update
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: api-proxy
  namespace: api-proxy
spec:
`

func TestRulesAreTheShippedAlerts(t *testing.T) {
	const file = "../components/monitoring/rules.yaml"
	_, groups, _ := strings.Cut(readFile(t, "../../../monitoring/alerts.yml"), "\ngroups:")
	want := ruleHead + regexp.MustCompile(`(?m)^.`).ReplaceAllString("groups:"+groups, "  $0")
	if *update {
		must(t, os.WriteFile(file, []byte(want), 0o600))
	}
	if readFile(t, file) != want {
		t.Errorf("%s is outdated; run the command at its top", file)
	}
}

func (m *podMonitor) scrapes(pod corev1.PodTemplateSpec, job string) bool {
	hasPort := false
	for _, endpoint := range m.Spec.PodMetricsEndpoints {
		hasPort = hasPort || slices.ContainsFunc(pod.Spec.Containers[0].Ports, func(p corev1.ContainerPort) bool { return p.Name == endpoint.Port })
	}
	return hasPort && pod.Labels[m.Spec.JobLabel] == job && selects(&m.Spec.Selector, "app", pod.Labels["app"])
}
