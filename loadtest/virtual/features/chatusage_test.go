package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

const (
	textEvent  = `data: {"choices":[{"delta":{"content":"result"}}],"usage":null}` + "\n\n"
	usageEvent = `data: {"choices":[],"usage":{"prompt_tokens":10,"completion_tokens":2010,"total_tokens":2020}}` + "\n\n"
	doneEvent  = "data: [DONE]\n\n"
)

// reasoningModel bills 2,020 tokens for a stream, and states that only on request.
type reasoningModel struct {
	billed, requests atomic.Int64
	isStrict         bool // It rejects stream_options, as some compatible servers do.
	flushes          bool
}

func (m *reasoningModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.requests.Add(1)
	var request struct {
		Options map[string]bool `json:"stream_options"`
	}
	err := json.NewDecoder(r.Body).Decode(&request)
	send := func(text string) {
		fmt.Fprint(w, text)
		if m.flushes {
			_ = http.NewResponseController(w).Flush()
			time.Sleep(time.Millisecond) // virtual
		}
	}
	if err != nil || (m.isStrict && request.Options != nil) {
		w.WriteHeader(http.StatusUnprocessableEntity)
		send(`{"message":"Extra inputs are not permitted"}`)
		return
	}
	m.billed.Add(2020)
	w.Header().Set("Content-Type", "text/event-stream")
	send(textEvent)
	if request.Options["include_usage"] {
		send(usageEvent[:40])
		send(usageEvent[40:])
	}
	send(doneEvent)
}

var longPrompt = `"messages":"` + strings.Repeat("word ", 20_000) + `",`

func TestChatStreamIsChargedWhatItCosts(t *testing.T) {
	const lowered = "plans: {own: {extends: PRESET, windows: {month: {limit: 20k, per: month}}}}\nproviders: {api: {preset: PRESET, upstream: UPSTREAM, plan: own}}"
	const budget = "providers: {api: {preset: PRESET, upstream: UPSTREAM}}\ncallers: {job: {addresses: [127.0.0.0/8], budgets: {api: {month: {limit: 20k, per: month}}}}}"
	const ownPlan = `plans: {own: {windows: {month: {limit: 20k, per: month}}, quantities: {all: {at: [usage.total_tokens]}}, costs: [{path: "*", cost_per: {all: 1}}]}}
providers: {api: {upstream: UPSTREAM, auth: {type: none}, plan: own}}`
	for _, c := range []struct {
		preset, path, yaml, members, want string
		flushes                           bool
	}{
		{"openai", "/chat/completions", lowered, ``, textEvent + doneEvent, true},
		{"openai", "/v1/chat/completions", budget, ``, textEvent + doneEvent, false},
		{"openai", "/completions", lowered, `"stream_options":{"include_usage":false},`, textEvent + doneEvent, true},
		{"openai", "/chat/completions", budget, `"stream_options":{"include_usage":true},`, textEvent + usageEvent + doneEvent, true},
		{"openai", "/chat/completions", lowered, `"pad":"` + strings.Repeat("QUJD", 100_000) + `",`, textEvent + doneEvent, true},
		{"anthropic", "/v1/chat/completions", budget, `"stream_options":null,`, textEvent + doneEvent, true},
		{"gemini", "/v1beta/openai/chat/completions", lowered, ``, textEvent + doneEvent, true},
		{"none", "/v1/chat/completions", ownPlan, ``, textEvent + doneEvent, true},
	} {
		t.Run(fmt.Sprintf("%s %.30s", c.preset, c.members), func(t *testing.T) {
			model := &reasoningModel{flushes: c.flushes}
			onOneAndThreeNodes(t, model.ServeHTTP, strings.ReplaceAll(c.yaml, "PRESET", c.preset), func(t *testing.T, b *clustertest.Bench) {
				model.billed.Store(0)
				for i := range 15 {
					a, err := b.Try("POST", b.URL(i%len(b.Nodes))+"/api"+c.path, `{"max_tokens":100,`+c.members+`"stream":true}`, "Content-Type", "application/json")
					rig.Must(t, err)
					if (a.Status != http.StatusOK || a.Body != c.want) && (i < 9 || a.Status != http.StatusTooManyRequests) {
						t.Errorf("stream %d: got %d %s", i, a.Status, a.Body)
					}
					time.Sleep(2 * time.Second) // virtual
				}
				if got := model.billed.Load(); got != 20_200 {
					t.Errorf("%d tokens are billed, want the limit and the rest of one request", got)
				}
			})
		})
	}
}

func TestChatStreamIsSentAsWrittenIfTheOptionIsRejected(t *testing.T) {
	for _, flushes := range []bool{false, true} {
		model := &reasoningModel{isStrict: true, flushes: flushes}
		onOneAndThreeNodes(t, model.ServeHTTP, "providers: {api: {preset: openai, upstream: UPSTREAM}}", func(t *testing.T, b *clustertest.Bench) {
			for members, want := range map[string][2]int64{
				``: {200, 2}, longPrompt: {200, 2}, `"stream_options":{},`: {422, 2}, `"stream_options":{"include_usage":true},`: {422, 1},
			} {
				model.requests.Store(0)
				a, err := b.Try("POST", b.URL(0)+"/api/chat/completions", `{`+members+`"stream":true}`, "Content-Type", "application/json")
				rig.Must(t, err)
				if got := [2]int64{int64(a.Status), model.requests.Load()}; got != want {
					t.Errorf("%.50s: status and attempts are %v, want %v: %s", members, got, want, a.Body)
				}
			}
		})
	}
}

func TestBudgetIsNotEscapedAtAServerThatRejectsTheOption(t *testing.T) {
	const yaml = "providers: {api: {preset: openai, upstream: UPSTREAM}}\ncallers: {job: {addresses: [127.0.0.0/8], budgets: {api: {month: {limit: 20k, per: month}}}}}"
	model := &reasoningModel{isStrict: true}
	onOneAndThreeNodes(t, model.ServeHTTP, yaml, func(t *testing.T, b *clustertest.Bench) {
		for _, members := range []string{``, longPrompt} {
			a, err := b.Try("POST", b.URL(0)+"/api/chat/completions", `{`+members+`"stream":true}`, "Content-Type", "application/json")
			rig.Must(t, err)
			if a.Status != http.StatusUnprocessableEntity || model.billed.Load() > 0 {
				t.Errorf("got %d, and %d tokens are billed", a.Status, model.billed.Load())
			}
		}
	})
}

func TestOrdinaryErrorOfAChatStreamIsNotSentTwice(t *testing.T) {
	model := new(reasoningModel)
	provider := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "" {
			model.ServeHTTP(w, r)
			return
		}
		model.requests.Add(1)
		http.Error(w, r.URL.RawQuery, http.StatusBadRequest)
	}
	onOneAndThreeNodes(t, provider, "providers: {api: {preset: openai, upstream: UPSTREAM}}", func(t *testing.T, b *clustertest.Bench) {
		for _, step := range []struct {
			query    string
			attempts int64
		}{{"", 1}, {"?context_length_exceeded", 1}, {"?stream_options", 2}} {
			model.requests.Store(0)
			_, err := b.Try("POST", b.URL(0)+"/api/chat/completions"+step.query, `{"stream":true}`, "Content-Type", "application/json")
			if got := model.requests.Load(); err != nil || got != step.attempts {
				t.Errorf("%q: %d attempts, want %d: %v", step.query, got, step.attempts, err)
			}
		}
	})
}
