package efficiency

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/market"
	"apiproxy.internal/loadtest/internal/rig"
)

const walletConfig = `providers:
  coingecko: {preset: %s, upstream: "http://%s", auth: {type: none}, websocket: {upstream: "ws://%[2]s"}}
`

// walletRun is a wallet's traffic to CoinGecko through a cluster.
type walletRun struct {
	preset        string
	plan          market.Plan
	online, nodes int

	// The rest is what happened.
	requests []walletRequest
	failed   rig.Results
	credits  int64
}

// wallet makes its runs side by side, because they mostly wait.
func (e *Efficiency) wallet(ctx context.Context) error {
	var runs []*walletRun
	for _, nodes := range e.Nodes {
		runs = append(runs,
			&walletRun{preset: "coingecko-demo", plan: market.Demo, online: 25, nodes: nodes},
			&walletRun{preset: "coingecko-analyst", plan: market.Paid, online: 100, nodes: nodes})
	}
	failures := make([]error, len(runs))
	var running sync.WaitGroup
	for i, w := range runs {
		running.Go(func() { failures[i] = e.sendWallet(ctx, w) })
	}
	running.Wait()
	for i, w := range runs {
		if failures[i] == nil {
			e.printWallet(w)
		}
	}
	return errors.Join(failures...)
}

func (e *Efficiency) sendWallet(ctx context.Context, w *walletRun) error {
	dir, err := os.MkdirTemp(e.Dir, "wallet-")
	if err != nil {
		return err
	}
	provider := &market.Provider{Plan: w.plan, Latency: 100 * time.Millisecond}
	server := httptest.NewServer(provider)
	r := &testbed{client: &http.Client{Timeout: time.Minute}, cleanup: []func(){func() { _ = os.RemoveAll(dir) }, server.Close}}
	defer r.stop()
	if r.dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if err := r.startCluster(ctx, e.Bin, w.nodes, fmt.Appendf(nil, walletConfig, w.preset, server.Listener.Addr()), "/coingecko"); err != nil {
		return err
	}
	w.requests = walletRequests(e.Seed, w.online)
	schedule := func(yield func(rig.Request) bool) {
		for i, request := range w.requests {
			if !yield(rig.Request{At: request.at, Node: i % w.nodes}) {
				return
			}
		}
	}
	results := rig.Load{Schedule: schedule, Send: func(q rig.Request) rig.Response {
		if err := r.getItems(ctx, q.Node, w.plan, w.requests[q.Number].target); err != nil {
			return rig.Response{Err: err}
		}
		return rig.Response{Status: http.StatusOK}
	}}.Run(ctx)
	w.failed = results.Without(http.StatusOK)
	w.credits = provider.Credits.Load()
	return ctx.Err()
}

// getItems makes a request at a node, and checks the response.
func (r *testbed) getItems(ctx context.Context, node int, plan market.Plan, target string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.urls[node]+target, nil)
	if err != nil {
		return err
	}
	sent := time.Now()
	resp, err := r.client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s %.200q", target, resp.Status, body)
	}
	return checkItems(plan, target, sent, body)
}

func (e *Efficiency) printWallet(w *walletRun) {
	name := fmt.Sprintf("wallet, %s, %d online, nodes=%d: ", w.preset, w.online, w.nodes)
	most := 1.1
	if w.nodes > 1 {
		most = 1.3
	}
	ideal := idealCredits(w.plan, w.requests)
	e.row(name+"credits against direct calls", float64(w.credits)/float64(len(w.requests)), 1, "%d against %d; an assumed mix", w.credits, len(w.requests))
	e.row(name+"credits against the ideal", float64(w.credits)/float64(ideal), most, "%d against %d", w.credits, ideal)
	firstFailure := ""
	if len(w.failed) > 0 {
		firstFailure = fmt.Sprint(w.failed[0].Err)
	}
	e.row(name+"failed, wrong or outdated", float64(len(w.failed)), 0, "%s", firstFailure)
}
