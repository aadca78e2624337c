package cluster

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestSolanaIsAddedWithItsPrice(t *testing.T) {
	t.Parallel()
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if !strings.Contains(string(body), "getSlot") {
			t.Errorf("Solana was sent %s", body)
		}
		_, _ = io.WriteString(w, `{"jsonrpc":"2.0","id":1,"result":7}`)
	}))
	t.Cleanup(mock.Close)
	b := start(t, 1, "providers: {alchemy: {preset: alchemy-free, upstream: '"+mock.URL+"'}}", ownMocks)
	b.mustRun("providers add solana --like alchemy --wait=30s upstream=" + mock.URL + "/solana-mainnet")
	b.mustRun("providers test solana --proxy " + b.URL(0))
	b.mustRun("providers set solana preset=alchemy-payg --wait=30s")
	if out := b.mustRun("config get"); strings.Count(out, "per_kilobyte") != 1 {
		t.Errorf("Solana alone should have a price per kilobyte:\n%s", out)
	}
}
