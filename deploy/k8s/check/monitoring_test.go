package check

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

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

func (m *podMonitor) scrapes(pod corev1.PodTemplateSpec, job string) bool {
	hasPort := false
	for _, endpoint := range m.Spec.PodMetricsEndpoints {
		hasPort = hasPort || slices.ContainsFunc(pod.Spec.Containers[0].Ports, func(p corev1.ContainerPort) bool { return p.Name == endpoint.Port })
	}
	return hasPort && pod.Labels[m.Spec.JobLabel] == job && selects(&m.Spec.Selector, "app", pod.Labels["app"])
}
