package clients

import (
	"compress/gzip"
	"encoding/base64"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/libraries"
)

func TestLibrariesShareCalls(t *testing.T) {
	var numbers, reads atomic.Int64
	provider := &evm.Provider{
		Chain: evm.Chain{Start: time.Now(), BlockTime: time.Hour, Finality: 64},
		Served: func(_ *http.Request, c evm.Call, _ []byte) {
			switch c.Method {
			case "eth_blockNumber":
				numbers.Add(1)
			case "eth_call":
				reads.Add(1)
			}
		},
	}
	url := startNode(t, "alchemy-free, jsonrpc: {latest_ttl: 1m}", serve(t, provider))
	for _, l := range libraries.All {
		p := libraries.Program{Library: l, URL: url, Chain: provider.Chain}
		check(t, p.Poll(t.Context()))
	}
	if numbers.Load() != 1 || reads.Load() != libraries.Reads {
		t.Errorf("%d block numbers and %d reads are paid", numbers.Load(), reads.Load())
	}
}

func TestLibrariesWithPlaceholderKeysShareResponses(t *testing.T) {
	const body = `{"data":[]}`
	for preset, tc := range map[string]struct {
		path, keyField string
		query          []string
	}{
		"coingecko-demo":   {"api/v3/simple/price", "x-cg-demo-api-key: ", []string{"ids=bitcoin,ethereum", "vs_currencies=usd"}},
		"zerion-developer": {"v1/wallets/0x1/positions/", "Authorization: Basic ", []string{"currency=usd", "filter%5Bchain_ids%5D=base,ethereum"}},
		"alchemy-free":     {"nft/v3/getNFTsForOwner", "Authorization: Bearer ", []string{"owner=0x1", "pageSize=10"}},
	} {
		var paid atomic.Int64
		url := startNode(t, preset, serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.RawQuery, "&") { // The node's own requests have no query.
				paid.Add(1)
			}
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Vary", "Accept-Encoding, Origin")
			if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
				io.WriteString(w, body)
				return
			}
			w.Header().Set("Content-Encoding", "gzip")
			z := gzip.NewWriter(w)
			io.WriteString(z, body)
			z.Close()
		})))
		for _, l := range []libraries.Library{libraries.Fetch, libraries.Requests, libraries.Urllib} {
			slices.Reverse(tc.query)
			placeholder := base64.StdEncoding.EncodeToString([]byte(l.Name + ":"))
			got, err := l.Get(t.Context(), url+tc.path+"?"+strings.Join(tc.query, "&"), tc.keyField+placeholder)
			check(t, err)
			equal(t, preset+", "+l.Name, string(got), body)
		}
		if paid.Load() != 1 {
			t.Errorf("%s: %d requests are paid", preset, paid.Load())
		}
	}
}
