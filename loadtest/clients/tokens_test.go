package clients

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/anthropics/anthropic-sdk-go"
	anthropicoption "github.com/anthropics/anthropic-sdk-go/option"
	"github.com/openai/openai-go/v3"
	"github.com/openai/openai-go/v3/option"
	"github.com/openai/openai-go/v3/responses"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/config"
)

// order is the prompt, from which the provider takes what it has to state.
type order struct{ Input, Cached, Output, Words int }

func (o order) total() int { return o.Input + o.Cached + o.Output }

// languageModel responds in the formats of the providers' SDKs.
func languageModel(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	var o order
	_, prompt, _ := strings.Cut(string(body), "order ")
	_, _ = fmt.Sscan(prompt, &o.Input, &o.Cached, &o.Output, &o.Words)
	if strings.Contains(string(body), `"model":"busy"`) {
		w.Header().Set("Retry-After", "60")
		http.Error(w, `{"error":{"message":"this model","type":"tokens","code":"rate_limit_exceeded"}}`, http.StatusTooManyRequests)
		return
	}
	streams, out := strings.Contains(string(body), `"stream":true`) || r.URL.Query().Has("alt"), io.Writer(w)
	w.Header().Set("Content-Type", "application/json")
	if streams {
		w.Header().Set("Content-Type", "text/event-stream")
	}
	flush := func() error { return nil }
	if o.Output%3 == 0 && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		defer z.Close()
		out, flush = z, z.Flush
	}
	event := func(name, format string, args ...any) {
		if name != "" {
			fmt.Fprintf(out, "event: %s\n", name)
		}
		fmt.Fprintf(out, "data: "+format+"\n\n", args...)
		_ = errors.Join(flush(), http.NewResponseController(w).Flush())
	}
	text := strings.Repeat(`\"usage\":{\"output_tokens\":9} `, o.Words)
	chat := fmt.Sprintf(`"usage":{"prompt_tokens":%d,"completion_tokens":%d,"prompt_tokens_details":{"cached_tokens":%d}}`, o.Input+o.Cached, o.Output, o.Cached)
	response := fmt.Sprintf(`{"id":"1","instructions":"%s","usage":{"input_tokens":%d,"output_tokens":%d}}`, text, o.Input+o.Cached, o.Output)
	message := `{"id":"1","type":"message","content":[{"type":"text","text":"%s"}],"usage":{"input_tokens":%d,"cache_read_input_tokens":%d,"output_tokens":%d}}`
	const gemini = `{"candidates":[{"content":{"parts":[{"text":"%s"}]}}],"usageMetadata":{"promptTokenCount":%d,"cachedContentTokenCount":%d,"candidatesTokenCount":%d}}`
	switch path := r.URL.Path; {
	case path == "/chat/completions" && streams:
		event("", `{"choices":[{"delta":{"content":"%s"}}],"usage":null}`, text)
		event("", `{"choices":[],%s}`, chat)
		event("", "[DONE]")
	case path == "/chat/completions":
		fmt.Fprintf(out, `{"choices":[{"message":{"content":"%s"}}],%s}`, text, chat)
	case path == "/responses" && streams:
		event("response.created", `{"type":"response.created","response":{"id":"1","usage":null}}`)
		event("response.completed", `{"type":"response.completed","response":%s}`, response)
	case path == "/responses":
		fmt.Fprint(out, response)
	case path == "/v1/messages" && streams:
		event("message_start", `{"type":"message_start","message":`+message+`}`, "", o.Input, o.Cached, 1)
		event("content_block_delta", `{"type":"content_block_delta","index":0,"delta":{"type":"text_delta","text":"%s"}}`, text)
		event("message_delta", `{"type":"message_delta","usage":{"input_tokens":null,"output_tokens":%d}}`, o.Output)
		event("message_stop", `{"type":"message_stop"}`)
	case path == "/v1/messages":
		fmt.Fprintf(out, message, text, o.Input, o.Cached, o.Output)
	case streams:
		event("", gemini, text, o.Input+o.Cached, o.Cached, o.Output/2)
		event("", gemini, "", o.Input+o.Cached, o.Cached, o.Output)
	default:
		fmt.Fprintf(out, gemini, text, o.Input+o.Cached, o.Cached, o.Output)
	}
}

// events are all of a stream, as they came.
func events[E interface{ RawJSON() string }](s interface {
	Next() bool
	Current() E
	Err() error
	Close() error
},
) (all []string, err error) {
	for s.Next() {
		all = append(all, s.Current().RawJSON())
	}
	return all, errors.Join(s.Err(), s.Close())
}

// A model is called at a base URL with a key.
type model func(t *testing.T, url, key, prompt string, stream bool) (any, error)

var models = []struct {
	preset string
	call   model
}{
	{"openai", func(t *testing.T, url, key, prompt string, stream bool) (any, error) {
		c, p := openai.NewClient(option.WithBaseURL(url), option.WithAPIKey(key)), chat("any")
		p.Messages[0] = openai.UserMessage(prompt)
		if !stream {
			return c.Chat.Completions.New(t.Context(), p)
		}
		p.StreamOptions.IncludeUsage = openai.Bool(true)
		return events[openai.ChatCompletionChunk](c.Chat.Completions.NewStreaming(t.Context(), p))
	}},
	{"openai", func(t *testing.T, url, key, prompt string, stream bool) (any, error) {
		c := openai.NewClient(option.WithBaseURL(url), option.WithAPIKey(key))
		p := responses.ResponseNewParams{Model: "any", Input: responses.ResponseNewParamsInputUnion{OfString: openai.String(prompt)}}
		if !stream {
			return c.Responses.New(t.Context(), p)
		}
		return events[responses.ResponseStreamEventUnion](c.Responses.NewStreaming(t.Context(), p))
	}},
	{"anthropic", func(t *testing.T, url, key, prompt string, stream bool) (any, error) {
		c := anthropic.NewClient(anthropicoption.WithBaseURL(url), anthropicoption.WithAPIKey(key))
		p := anthropic.MessageNewParams{Model: "any", MaxTokens: 1024, Messages: []anthropic.MessageParam{anthropic.NewUserMessage(anthropic.NewTextBlock(prompt))}}
		if !stream {
			return c.Messages.New(t.Context(), p)
		}
		return events[anthropic.MessageStreamEventUnion](c.Messages.NewStreaming(t.Context(), p))
	}},
	{"gemini", func(_ *testing.T, url, key, prompt string, stream bool) (any, error) {
		method := map[bool]string{false: "generateContent", true: "streamGenerateContent?alt=sse"}[stream]
		r, _ := http.NewRequest(http.MethodPost, url+"v1beta/models/any:"+method, strings.NewReader(`{"contents":[{"parts":[{"text":"`+prompt+`"}]}]}`))
		r.Header.Set("X-Goog-Api-Key", key)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return string(text), err
	}},
}

func TestTokensAreChargedAsStated(t *testing.T) {
	token, upstream := config.GenerateToken(), serve(t, http.HandlerFunc(languageModel))
	callers := fmt.Sprintf("rate_limit: {}\ncallers: {app: {tokens: [{sha256: %q}], budgets: {api: {all: {limit: 10M, per: 8000h}}}}}", config.HashedToken("", token).SHA256)
	nodes, stated := map[string]string{}, map[string]int{}
	for _, preset := range []string{"openai", "anthropic", "gemini"} {
		nodes[preset] = startNode(t, preset, upstream, "proxy: {unknown_callers: refuse}", callers)
	}
	client, random := e2e.NewClient(t), rand.New(rand.NewPCG(1, 2))
	for i := range 1000 {
		m, stream := models[random.IntN(len(models))], random.IntN(2) == 0
		o := order{random.IntN(5000), random.IntN(2) * random.IntN(500), random.IntN(8) * random.IntN(300), 1 + random.IntN(20)}
		padding := 0
		if i%50 == 0 { // beyond what the node buffers, in both directions
			o.Words, padding = 4000, 100<<10
		}
		prompt := fmt.Sprint("order ", o.Input, o.Cached, o.Output, o.Words, " .", strings.Repeat("x", padding))
		var got [2][]byte
		for j, to := range [][2]string{{upstream + "/", providerKey}, {nodes[m.preset], token}} {
			result, err := m.call(t, to[0], to[1], prompt, stream)
			check(t, err)
			got[j], err = json.Marshal(result)
			check(t, err)
		}
		equal(t, "through the node", string(got[1]), string(got[0]))
		stated[m.preset] += o.total()
		var charged float64
		e2e.Eventually(t, fmt.Sprintf("call %d to %s is charged as stated: %+v", i, m.preset, o), func() bool {
			page := client.Get(strings.TrimSuffix(nodes[m.preset], "api/") + "metrics").Body
			charged = e2e.Series(t, page)[`api_proxy_units_total{provider="api",account="default",result="charged"}`]
			return charged == float64(stated[m.preset])
		}, func() string { return fmt.Sprint(charged, " of ", stated[m.preset]) })
	}
}

func TestTheLimitOfOneModelClosesNoOther(t *testing.T) {
	url, client := startNode(t, "openai", serve(t, http.HandlerFunc(languageModel)))+"chat/completions", e2e.NewClient(t)
	if busy := client.Send("POST", url, `{"model":"busy"}`); busy.Status != 429 || !strings.Contains(busy.Body, "this model") || busy.Header.Get("Retry-After") != "60" {
		t.Errorf("the busy model: %+v", busy)
	}
	equal(t, "another model", fmt.Sprint(client.Send("POST", url, `{"model":"other"}`).Status), "200")
}
