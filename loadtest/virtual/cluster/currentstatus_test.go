package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/status"
)

func startBrokenWithChat(t *testing.T) (*bench, *brokenAPI, *chat) {
	api, hook := &brokenAPI{status: http.StatusServiceUnavailable}, &chat{}
	notify := fmt.Sprintf("notify: [{url_file: %q}]", fileWith(t, e2e.NewServer(t, hook).URL))
	return start(t, 1, api.document(t, "coingecko-demo")+notify), api, hook
}

func TestSteadySuccessesEndAnOutage(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b, api, hook := startBrokenWithChat(t)
		sent := 0
		sendFor := func(span time.Duration) {
			for end := time.Now().Add(span); time.Now().Before(end); sent++ {
				sendNumbered(b.Cluster, coinPrice, sent, 2*time.Second)
			}
		}
		sendFor(137 * time.Second)
		api.repaired.Store(true)
		sendFor(90 * time.Second)
		if problems := b.Controller.Status().Problems; problems != nil {
			t.Errorf("after the recovery: %+v", problems)
		}
		time.Sleep(5 * time.Minute) // virtual
		if _, posted := hook.got(); len(posted) != 2 || !posted[1].Resolved {
			t.Errorf("posted %+v, want the outage and its end", posted)
		}
	})
}

func TestOutageOfAPeriodicJobIsPostedOnce(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b, _, hook := startBrokenWithChat(t)
		for run, pause := range []time.Duration{10 * time.Minute, 10 * time.Minute, time.Minute} {
			for i := range 6 {
				sendNumbered(b.Cluster, coinPrice, 6*run+i, time.Second)
			}
			time.Sleep(pause) // virtual
		}
		if _, posted := hook.got(); len(posted) != 1 {
			t.Errorf("posted %+v", posted)
		}
	})
}

func TestBotsGetTwentyMessagesAMinuteAtMost(t *testing.T) {
	for _, format := range []string{"dingtalk", "wecom"} {
		e2e.RunVirtual(t, format, func(t *testing.T) {
			const messages = 22
			var received atomic.Int64
			bot := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				received.Add(1)
				fmt.Fprint(w, `{"errcode":0}`)
			}))
			var providers strings.Builder
			for i := range messages {
				fmt.Fprintf(&providers, "  p%d: {upstream: %q, auth: {type: bearer, value_env: UNSET_KEY}}\n", i, bot.URL)
			}
			start(t, 1, fmt.Sprintf("notify: [{url_file: %q, format: %s}]\nproviders:\n%s", fileWith(t, bot.URL), format, &providers))
			var totals []int64
			for second := range 130 {
				totals = append(totals, received.Load())
				if inMinute := totals[second] - totals[max(second-61, 0)]; inMinute > 20 {
					t.Fatalf("%d messages in a minute", inMinute)
				}
				time.Sleep(time.Second) // virtual
			}
			if received.Load() != messages {
				t.Errorf("%d messages, want %d", received.Load(), messages)
			}
		})
	}
}

func TestWideRangeOfLogsIsNotPosted(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		hook := &chat{}
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,`+rangeError+`}`, 0)
		}))
		b := start(t, 1, fmt.Sprintf("providers: {api: {preset: alchemy-free, upstream: %q}}\nnotify: [{url_file: %q}]", upstream.URL, fileWith(t, e2e.NewServer(t, hook).URL)))
		for i := range 6 {
			sendNumbered(b.Cluster, " "+rpcCall(1, "eth_getLogs", `{"address":"0x#"}`), i, 10*time.Second)
		}
		_, cause := problemAt(new(b.Controller.Status()), "api")
		if _, posted := hook.got(); cause != "provider_4xx" || len(posted) > 0 {
			t.Errorf("the cause is %q, and the chat got %+v", cause, posted)
		}
	})
}

func listsKind(doc status.Document, kind string) bool {
	return slices.ContainsFunc(doc.Problems, func(p status.Problem) bool { return p.Kind == kind })
}

func TestUnreachableSharedCacheIsListed(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 1, clustertest.Unlimited)
		want := func(after time.Duration, listed bool) {
			t.Helper()
			time.Sleep(after) // virtual
			if doc := b.Nodes[0].Status(); listsKind(doc, "shared_cache_down") != listed {
				t.Errorf("the problems are %+v", doc.Problems)
			}
		}
		want(40*time.Second, false)
		b.Link(0).Cut()
		want(20*time.Second, false)
		want(15*time.Second, true)
		b.Link(0).Heal()
		want(10*time.Second, false)
	})
}

func TestUnusableTokensFileIsListed(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const token = "the-token-of-the-viewer"
		files := clustertest.NewFiles(t)
		restore := func() string { return files.Write("tokens", "reader viewer "+token) }
		b := start(t, 1, "providers: {zerion: {preset: zerion-developer}}", func(o *cluster.Options) {
			o.Control = func(o *controller.Options) { o.TokensFile = restore() }
		})
		for name, spoil := range map[string]func(){
			"empty":   func() { files.Write("tokens", "") },
			"missing": func() { files.Remove("tokens") },
			"invalid": func() { files.Write("tokens", "reader "+token) },
		} {
			spoil()
			awaitPolls()
			wantStatus(t, b.Admin.Client, name, http.StatusOK, []string{b.ControlURL() + "/api/v1/audit"}, "Authorization", "Bearer "+token)
			if doc := b.Controller.Status(); !listsKind(doc, "tokens_not_applied") || strings.Contains(doc.TokensProblem, token) {
				t.Errorf("%s: %+v", name, doc.Problems)
			}
			restore()
			awaitPolls()
			if problems := b.Controller.Status().Problems; problems != nil {
				t.Errorf("%s and restored: %+v", name, problems)
			}
		}
	})
}
