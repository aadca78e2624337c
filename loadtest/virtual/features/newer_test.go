package features

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// startPreset runs a preset before a provider that counts its requests.
func startPreset(t *testing.T, nodes int, preset string) *market {
	m := new(market)
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"n":%d}`, m.billed.Add(1))
	}))
	var options []func(*cluster.Options)
	if nodes > 1 {
		options = append(options, e2e.Controlled)
	}
	const settings = "rate_limit: {}\nproxy: {cache_ttl: 1m}\nproviders: {api: {preset: %s, upstream: %q, auth: {type: none}}}"
	m.Cluster = e2e.Start(t, nodes, fmt.Sprintf(settings, preset, provider.URL), options...)
	return m
}

func TestRefreshEndsStoredCopies(t *testing.T) {
	const (
		wallet     = "v1/wallets/0xAb/positions/"
		collection = "nft/v3/getNFTsForContract?contractAddress=0xAb"
		other      = "nft/v3/getNFTsForContract?contractAddress=0xcd"
	)
	for _, c := range []struct{ preset, refresh, body, ended, kept string }{
		{"zerion-developer", wallet + "?sync=true", "", wallet, "v1/wallets/0xcd/positions/"},
		{"zerion-developer", wallet + "?sync=True", "", "v1/wallets/0xab/portfolio?currency=eur", "v1/chains/"},
		{"alchemy-free", "nft/v3/getNFTMetadata?contractAddress=0xab&tokenId=1&refreshCache=true", "", collection, other},
		{"alchemy-free", "nft/v3/reportSpam?address=0xab", "", "nft/v3/isSpamContract?contractAddress=0xab", other},
		{"alchemy-free", "nft/v3/invalidateContract?contractAddress=0xab", "", "nft/v3/getNFTsForCollection?collectionSlug=a", other},
		{"alchemy-free", "nft/v3/refreshNftMetadata", `{"contractAddress":"0xab","tokenId":"1"}`, collection, other},
		{"alchemy-free", "nft/v3/getNFTMetadataBatch", `{"tokens":[],"refreshCache":true}`, collection, "prices/v1/tokens/by-symbol"},
	} {
		for _, nodes := range []int{1, 3} {
			e2e.RunVirtual(t, fmt.Sprint(c.refresh, nodes), func(t *testing.T) {
				m := startPreset(t, nodes, c.preset)
				expect := func(paid int64) {
					t.Helper()
					for i := range 3 {
						m.Client.Get(m.URL(i%nodes) + "/api/" + c.ended)
						m.Client.Get(m.URL(i%nodes) + "/api/" + c.kept)
						time.Sleep(1500 * time.Millisecond) // virtual
					}
					if got := m.billed.Load(); got != paid {
						t.Fatalf("%d requests were paid, want %d", got, paid)
					}
				}
				expect(2)
				method := http.MethodGet
				if c.body != "" {
					method = http.MethodPost
				}
				got, err := m.Client.Try(method, m.URL(nodes-1)+"/api/"+c.refresh, c.body)
				if err != nil || got.Status != http.StatusOK {
					t.Fatal(got, err)
				}
				expect(4)
			})
		}
	}
}

func TestPacedCopyGivesWayToANewerOne(t *testing.T) {
	for _, path := range []string{pricePath, chartPath} {
		e2e.Virtual(t, func(t *testing.T) {
			m := startMarket(t, 3, 100, "stretch_ttl: {auto: true, max_age: 30s}")
			m.spend(50)
			m.Client.Get(m.URL(0) + path)
			time.Sleep(10 * time.Second) // virtual
			m.getNoCache(t, m.URL(1)+path)
			time.Sleep(4 * time.Second) // virtual
			got := m.Client.Get(m.URL(0) + path)
			if got.Header.Get("Age") != "4" || !strings.Contains(got.Header.Get("Cache-Status"), "paced") {
				t.Errorf("%s: %v", path, got.Header)
			}
		})
	}
}

func TestOlderDataThatArrivesLaterReplacesNothing(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		e2e.Virtual(t, func(t *testing.T) {
			m := startMarket(t, nodes, 100, "stretch_ttl: {auto: true, max_age: 30s}")
			m.spend(50)
			m.Client.Get(m.URL(0) + chartPath)
			time.Sleep(4 * time.Second) // virtual
			m.edgeAge.Store(15)
			if age := m.getNoCache(t, m.URL(nodes-1)+chartPath); age != "4" {
				t.Errorf("the older response was passed on, with Age %s", age)
			}
			for i := range nodes {
				if age := m.Client.Get(m.URL(i) + chartPath).Header.Get("Age"); age != "4" {
					t.Errorf("node %d of %d: Age is %s", i, nodes, age)
				}
			}
		})
	}
}

func (m *market) getNoCache(t *testing.T, url string) (age string) {
	t.Helper()
	got, err := m.Client.Try(http.MethodGet, url, "", "Cache-Control", "no-cache")
	rig.Must(t, err)
	return got.Header.Get("Age")
}
