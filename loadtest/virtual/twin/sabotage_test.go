package twin

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/market"
	"apiproxy.internal/loadtest/internal/timeline"
	"apiproxy.internal/shared/status"
)

// A fault between the proxy and the provider looks like a fault of the proxy. The judge must find
// it, and must find nothing in the same traffic without it.
func TestJudgeFindsPlantedFaults(t *testing.T) {
	balances := func(n int) operation {
		return operation{parts: []part{read("eth_getBalance", 2*n, 0), read("eth_getBalance", 2*n+1, 0)}}
	}
	writes := func(n int) operation {
		return operation{parts: []part{read("eth_getBalance", n, 0), call("eth_sendRawTransaction", `"0x02%02x"`, n)}}
	}
	wallets := func(n int) operation { return wallet(n, "portfolio") }
	prices := func(n int) operation { return priceList(2*n, 2, false) }
	brokenWallet := []timeline.Trouble{{Wallet: walletAddress(1), To: time.Minute, Status: 500}}
	for _, c := range []struct {
		name, finding string
		plan          plan
		request       func(n int) operation
		sabotage      middleware
		troubles      []timeline.Trouble
	}{
		{"swapped results", "content/not-from-provider", alchemy, balances, editBody(swapResults), nil},
		{"swapped prices", "content/not-from-provider", coinGecko, prices, editBody(swapPrices), nil},
		{"another wallet's page", "content/not-from-provider", zerion, wallets, serveOtherWallet, nil},
		{"added member", "content/surplus", zerion, wallets, editBody(addMember), nil},
		{"doubled bill", "bill/other", zerion, wallets, sendTwice, nil},
		{"doubled price", "price/above-list", zerion, wallets, sendTwice, nil},
		{"doubled failures", "price/above-retries", zerion, wallets, sendTwice, brokenWallet},
		{"repeated write", "write/repeated", alchemy, writes, sendTwice, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &scenario{plan: c.plan, latency: 40 * ms, blockTime: 12 * time.Second, length: time.Minute, troubles: c.troubles}
			s.addEvery(3*time.Second, c.request)
			if findings := play(t, s, standalone, false); findings != nil {
				t.Errorf("without the fault, the judge finds %s: %v", findings[0].name, findings[0])
			}
			s.sabotage = c.sabotage
			if !slices.ContainsFunc(play(t, s, standalone, false), func(f finding) bool { return f.name == c.finding }) {
				t.Errorf("the judge does not find %s", c.finding)
			}
		})
	}
}

// The judge must find a wrong status, also after paid and free failures that have ended.
func TestJudgeFindsWrongStatus(t *testing.T) {
	s := &scenario{plan: zerion, latency: 40 * ms, length: 32 * time.Minute, paced: true, left: 1400}
	s.troubles = []timeline.Trouble{
		{From: 5 * time.Minute, To: 6 * time.Minute, Status: 503},
		{From: 15 * time.Minute, To: 17 * time.Minute, Status: 504, Route: "portfolio"},
	}
	s.addEvery(10*time.Second, func(n int) operation { return wallet(n, "portfolio") })
	if findings := play(t, s, standalone, false); findings != nil {
		t.Errorf("with the true status, the judge finds %s: %v", findings[0].name, findings[0])
	}
	s.misreport = func(w *status.Window) {
		w.Used++
		w.Forecast = nil
		if w.Pacing != nil {
			w.Pacing.Insufficient = false
		}
	}
	findings := play(t, s, standalone, false)
	for _, name := range []string{"status/day-will-not-last", "status/overcounts", "status/inexact"} {
		if !slices.ContainsFunc(findings, func(f finding) bool { return f.name == name }) {
			t.Errorf("the judge does not find %s", name)
		}
	}
}

// editBody changes the body of each response.
func editBody(edit func(body []byte) []byte) middleware {
	return func(provider http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response := httptest.NewRecorder()
			provider.ServeHTTP(response, r)
			maps.Copy(w.Header(), response.Header())
			w.Header().Del("Content-Length")
			w.WriteHeader(response.Code)
			w.Write(edit(response.Body.Bytes()))
		})
	}
}

func swapResults(body []byte) []byte {
	var batch []map[string]json.RawMessage
	if json.Unmarshal(body, &batch) != nil || len(batch) < 2 {
		return body
	}
	batch[0]["result"], batch[1]["result"] = batch[1]["result"], batch[0]["result"]
	swapped, _ := json.Marshal(batch)
	return swapped
}

func swapPrices(body []byte) []byte {
	first, second := `"`+market.Coin(0)+`"`, `"`+market.Coin(1)+`"`
	return []byte(strings.NewReplacer(first, second, second, first).Replace(string(body)))
}

func addMember(body []byte) []byte {
	return bytes.Replace(body, []byte("{"), []byte(`{"other":{},`), 1)
}

func serveOtherWallet(provider http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = strings.Replace(r.URL.Path, walletAddress(1), walletAddress(0), 1)
		provider.ServeHTTP(w, r)
	})
}

// sendTwice makes the provider execute and charge each request twice.
func sendTwice(provider http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		for _, writer := range []http.ResponseWriter{httptest.NewRecorder(), w} {
			r.Body = io.NopCloser(bytes.NewReader(body))
			provider.ServeHTTP(writer, r)
		}
	})
}
