package deploy

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"apiproxy.internal/shared/config"
)

// Above GOMEMLIMIT the collector runs all the time, so idle connections alone must stay below it.
func TestKubernetesConnectionsFitTheMemory(t *testing.T) {
	const perConnection, rest = 85 << 10, 100 << 20
	manifest, err := os.ReadFile("k8s/base/node.yaml")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`GOMEMLIMIT\s+value: (\d+)MiB`).FindSubmatch(manifest)
	if found == nil {
		t.Fatal("node.yaml has no GOMEMLIMIT in MiB")
	}
	limit, _ := strconv.ParseInt(string(found[1]), 10, 64)
	for _, file := range []string{"k8s/base/config.yaml", "k8s/overlays/demo/config.yaml"} {
		text, _ := os.ReadFile(file)
		doc, _, err := config.ParseFile(text, func(string) (string, bool) { return "", false })
		if err != nil {
			t.Fatal(file, err)
		}
		if needed := int64(doc.Server.MaxConnections)*perConnection + int64(doc.Proxy.CacheSize) + rest; needed > limit<<20 {
			t.Errorf("%s needs %d MiB of %d", file, needed>>20, limit)
		}
	}
}
