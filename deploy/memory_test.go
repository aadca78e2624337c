package deploy

import (
	"bytes"
	"os"
	"regexp"
	"strconv"
	"testing"

	"apiproxy.internal/shared/config"
)

// Above the heap's limit the collector runs all the time, so idle connections alone must stay below it.
func TestKubernetesConnectionsFitTheMemory(t *testing.T) {
	const perConnection, rest = 85 << 10, 100 << 20
	manifest, err := os.ReadFile("k8s/base/node.yaml")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`limits: .*memory: (\d+)Gi`).FindSubmatch(manifest)
	if found == nil || bytes.Contains(manifest, []byte("GOMEMLIMIT")) {
		t.Fatal("node.yaml needs a memory limit in Gi, and no GOMEMLIMIT, which would keep a higher limit from helping")
	}
	limit, _ := strconv.ParseInt(string(found[1]), 10, 64)
	limit *= 900 // MiB of each GiB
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
