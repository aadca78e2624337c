package deploy_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const ruleHead = `# Generated from monitoring/alerts.yml, because Kustomize reads no file outside this folder:
#   make docs
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: api-proxy
  namespace: api-proxy
spec:
`

func TestKubernetesHasTheShippedAlerts(t *testing.T) {
	const file = "k8s/components/monitoring/rules.yaml"
	_, groups, _ := strings.Cut(readText(t, "../monitoring/alerts.yml"), "\ngroups:")
	want := ruleHead + regexp.MustCompile(`(?m)^.`).ReplaceAllString("groups:"+groups, "  $0")
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if readText(t, file) != want {
		t.Errorf("deploy/%s is outdated; run make docs", file)
	}
}
