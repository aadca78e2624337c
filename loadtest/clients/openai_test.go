package clients

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/openai/openai-go/v3"
	"github.com/openai/openai-go/v3/option"
)

func openAIClients(t *testing.T, pattern string, h http.HandlerFunc) pair[*openai.Client] {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle(pattern, h)
	upstream := serve(t, withBearer(mux)) + "/v1"
	client := func(url, key string) *openai.Client {
		return new(openai.NewClient(option.WithBaseURL(url), option.WithAPIKey(key), option.WithMaxRetries(0)))
	}
	return pair[*openai.Client]{client(upstream, providerKey), client(startNode(t, "openai-tier-1", upstream), "unused")}
}

func chat(model string) openai.ChatCompletionNewParams {
	return openai.ChatCompletionNewParams{Model: model, Messages: []openai.ChatCompletionMessageParamUnion{openai.UserMessage("Hi")}}
}

func TestOpenAIChat(t *testing.T) {
	p := openAIClients(t, "POST /v1/chat/completions", func(w http.ResponseWriter, r *http.Request) {
		var request map[string]any
		_ = json.NewDecoder(r.Body).Decode(&request)
		switch request["model"] {
		case "restricted", "restricted-too":
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = io.WriteString(w, `{"error":{"message":"You have insufficient permissions for this operation. Missing scopes: model.request.","type":"invalid_request_error","code":"missing_scope"}}`)
		case "small":
			w.WriteHeader(http.StatusTooManyRequests)
			_, _ = io.WriteString(w, `{"error":{"message":"Request too large for small on tokens per min (TPM): Limit 1, Requested 2.","type":"tokens","code":"rate_limit_exceeded"}}`)
		default:
			_, _ = io.WriteString(w, `{"id":"1","choices":[{"message":{"role":"assistant","content":"Hello"}}],"usage":{"total_tokens":3}}`)
		}
	})
	for _, model := range []string{"restricted", "restricted-too", "small"} {
		p.agree(t, model, func(c *openai.Client) (any, error) {
			_, err := c.Chat.Completions.New(t.Context(), chat(model))
			if refusal, ok := errors.AsType[*openai.Error](err); ok {
				return []any{refusal.StatusCode, refusal.Code, refusal.Message}, nil
			}
			return nil, fmt.Errorf("want an API error: %w", err)
		})
	}
	p.agree(t, "completion", func(c *openai.Client) (any, error) { return c.Chat.Completions.New(t.Context(), chat("any")) })
}

func TestOpenAIStream(t *testing.T) {
	received := make(chan struct{}, 1)
	p := openAIClients(t, "POST /v1/chat/completions", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for _, text := range []string{"Hel", "lo"} {
			_, _ = fmt.Fprintf(w, "data: {\"choices\":[{\"delta\":{\"content\":%q}}]}\n\n", text)
			_ = http.NewResponseController(w).Flush()
			select { // a node that buffers never gets the next event
			case <-received:
			case <-r.Context().Done():
				return
			}
		}
		_, _ = io.WriteString(w, "data: [DONE]\n\n")
	})
	equal(t, "text", p.agree(t, "stream", func(c *openai.Client) (any, error) {
		var text strings.Builder
		stream := c.Chat.Completions.NewStreaming(t.Context(), chat("any"))
		for stream.Next() {
			text.WriteString(stream.Current().Choices[0].Delta.Content)
			received <- struct{}{}
		}
		return text.String(), errors.Join(stream.Err(), stream.Close())
	}), `"Hello"`)
}

func TestOpenAIJobPollsAreNotCached(t *testing.T) {
	var status atomic.Value
	p := openAIClients(t, "GET /v1/batches/1", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"id":"1","status":%q}`, status.Load())
	})
	for _, next := range []string{"in_progress", "completed"} {
		status.Store(next)
		p.agree(t, next, func(c *openai.Client) (any, error) { return c.Batches.Get(t.Context(), "1") })
	}
}
