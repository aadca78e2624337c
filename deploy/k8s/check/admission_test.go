package check

import (
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// Nodes serve no other pod without a token, and are not ready, until the configuration admits it.
func TestOnlyTheDemoAdmitsPodsWithoutAToken(t *testing.T) {
	overlays, err := filepath.Glob("../overlays/*")
	must(t, err)
	for _, folder := range append(overlays, "../base") {
		var configs int
		for _, o := range build(t, folder) {
			m, ok := o.(*corev1.ConfigMap)
			if !ok || m.Data["config.yaml"] == "" {
				continue
			}
			configs++
			var doc struct {
				Callers map[string]any
				Proxy   struct {
					AllowedIPs     []string `json:"allowed_ips"`
					UnknownCallers string   `json:"unknown_callers"`
				}
			}
			must(t, yaml.Unmarshal([]byte(m.Data["config.yaml"]), &doc))
			// Old nodes would obey a refusal in the base at once, and so turn a stopped rollout into an outage.
			want := map[string]string{"demo": "allow", "secure": "refuse"}[filepath.Base(folder)]
			if doc.Proxy.UnknownCallers != want || len(doc.Proxy.AllowedIPs) > 0 || doc.Callers["anonymous"] != nil {
				t.Errorf("%s: %+v", folder, doc)
			}
		}
		if configs != 1 {
			t.Errorf("%s has %d configurations", folder, configs)
		}
	}
}
