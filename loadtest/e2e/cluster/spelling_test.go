package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/clustertest"
)

func TestCommandsAndAPIAcceptTypedValues(t *testing.T) {
	t.Parallel()
	b := start(t, 1, clustertest.HighLimits)
	file := filepath.Join(t.TempDir(), "apiproxy.yaml")
	for _, line := range []string{
		"limits set global 100/day --wait=30sec",
		"config set proxy.cache_ttl=7min proxy.max_body_size=3m",
		"providers set coingecko preset=CoinGecko_Demo",
		"config adopt coingecko preset=CoinGecko-Demo",
		"providers add Infura_Core --dry-run",
		"init CoinGecko_Demo -f " + file,
	} {
		if out, err := b.apiproxy(line); err != nil {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
	b.Change("PUT", "/api/v1/limits/per_provider/zerion?wait=30sec", `{"rate":"10r/s"}`)
	written, _ := os.ReadFile(file)
	stored := b.API("GET", "/api/v1/config", "").Body + string(written)
	for _, want := range []string{`"100/d"`, `"7m"`, `"3MiB"`, `"10/s"`, `"x-cg-demo-api-key"`, "preset: coingecko-demo"} {
		if !strings.Contains(stored, want) {
			t.Errorf("%s is not in %s", want, stored)
		}
	}
}
