package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// ending is how a call to a model goes.
type ending int

const (
	plain      ending = iota // one JSON response with usage
	streamed                 // a stream with usage
	noUsage                  // a chat stream without include_usage
	stopped                  // a stream that its reader leaves
	errorEvent               // a stream with only an error event
)

// budgetKey names a caller's budget at a provider.
type budgetKey struct{ caller, provider string }

// modelCall is one call of the mix. Its prompt tells the mock which it is.
type modelCall struct {
	budgetKey
	number    int
	ending    ending
	maxTokens int
	// asResponses makes a call to OpenAI use /responses instead of /chat/completions.
	asResponses bool
	prompt      []string // tokens
	output      []string // tokens; of a stopped stream, those up to the stop
	picture     []byte
	pixelTokens int

	// These are guarded by the mutex of the billingMock.
	billed     int
	requestIDs []string
}

func (c *modelCall) text() string {
	return fmt.Sprintf("call %d: %s", c.number, strings.Join(c.prompt, ""))
}

// input is the input tokens, with those of the message's framing.
func (c *modelCall) input() int { return 11 + len(c.prompt) + c.pixelTokens }

func (c *modelCall) statesUsage() bool { return c.ending != stopped && c.ending != errorEvent }

// vocabularies have the tokens of prose, of technical prose, of code and of Chinese, from under
// three to over five bytes a token.
var vocabularies = [][]string{
	strings.Split(" the| of| and| to| a| in| is| that| it| with|,|.| house| would| people| time| about|ing| there|'s| morning", "|"),
	strings.Split(" the| of| request| token|ization| provider| is|,|.| response| limit| a| budget|s| which| config| not", "|"),
	strings.Split("func| main|()| {\n|\t|return| err| :=| nil|\"|.|Print|ln|}\n| if| !=| value|    |_count| <", "|"),
	strings.Split("的|我们|是|在|，|。|请求|一个|了|数据|不|可以", "|"),
}

func randomTokens(random *rand.Rand, vocabulary []string, n int) (tokens []string) {
	for range n {
		tokens = append(tokens, vocabulary[random.IntN(len(vocabulary))])
	}
	return tokens
}

// billingMock responds as the providers document it, and bills the tokens that it has read and sent.
type billingMock struct {
	calls []*modelCall

	mu    sync.Mutex
	bills map[budgetKey]int
}

var callNumber = regexp.MustCompile(`call (\d+): `)

func (m *billingMock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	match := callNumber.FindSubmatch(body)
	key := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ") + r.Header.Get("X-Api-Key") + r.Header.Get("X-Goog-Api-Key")
	if err != nil || match == nil || key != providerKey {
		w.WriteHeader(http.StatusBadRequest) // A request that was cut off is not billed.
		return
	}
	number, _ := strconv.Atoi(string(match[1]))
	c := m.calls[number]
	format := formatOf(c)
	if c.ending == noUsage && !bytes.Contains(body, []byte(`"include_usage":true`)) {
		format.end = slices.Delete(format.end, 1, 2)
	}
	if c.ending != errorEvent {
		m.mu.Lock()
		c.billed += c.input() + len(c.output)
		m.bills[c.budgetKey] += c.input() + len(c.output)
		m.mu.Unlock()
	}
	if c.ending == plain {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, format.whole)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	if c.ending == errorEvent {
		writeEvents(w, format.failure)
		return
	}
	writeEvents(w, format.begin...)
	sent := 0
	for piece := range slices.Chunk(c.output, format.tokensPerEvent) {
		sent += len(piece)
		writeEvents(w, format.delta(quoted(piece), sent))
	}
	_ = http.NewResponseController(w).Flush()
	if c.ending == stopped {
		<-r.Context().Done()
		return
	}
	writeEvents(w, format.end...)
}

var eventType = regexp.MustCompile(`^\{"type":"([^"]+)"`)

func writeEvents(w io.Writer, events ...string) {
	for _, data := range events {
		match := eventType.FindStringSubmatch(data)
		if match != nil {
			_, _ = fmt.Fprintf(w, "event: %s\n", match[1])
		}
		_, _ = fmt.Fprintf(w, "data: %s\n\n", data)
	}
}

func quoted(tokens []string) string {
	text, _ := json.Marshal(strings.Join(tokens, ""))
	return string(text)
}

// responseFormat has the JSON of a call's response, and of the events of its stream.
type responseFormat struct {
	whole, failure string
	begin, end     []string
	tokensPerEvent int
	delta          func(text string, sent int) string
}

func formatOf(c *modelCall) responseFormat {
	switch {
	case c.provider == "anthropic":
		return messagesFormat(c)
	case c.provider == "gemini":
		return geminiFormat(c)
	case c.asResponses:
		return responsesFormat(c)
	}
	return chatFormat(c)
}

func chatFormat(c *modelCall) responseFormat {
	const chunk = `{"id":"chatcmpl-B9MHDbslfkBeAs8l4bebGdFOJ6PeG","object":"chat.completion.chunk","created":1741570283,"model":"gpt-4o-2024-08-06",` +
		`"system_fingerprint":"fp_44709d6fcb","choices":[%s],"usage":%s,"obfuscation":"r4N7vQ2m"}`
	usage := fmt.Sprintf(`{"prompt_tokens":%d,"completion_tokens":%d,"total_tokens":%d}`, c.input(), len(c.output), c.input()+len(c.output))
	end := []string{fmt.Sprintf(chunk, `{"index":0,"delta":{},"finish_reason":"stop"}`, "null"), fmt.Sprintf(chunk, "", usage)}
	return responseFormat{
		whole:          `{"id":"chatcmpl-1","object":"chat.completion","choices":[{"index":0,"message":{"role":"assistant","content":` + quoted(c.output) + `}}],"usage":` + usage + `}`,
		failure:        `{"error":{"message":"The server had an error while processing your request.","type":"server_error","param":null,"code":null}}`,
		begin:          []string{fmt.Sprintf(chunk, `{"index":0,"delta":{"role":"assistant","content":"","refusal":null},"finish_reason":null}`, "null")},
		end:            append(end, "[DONE]"),
		tokensPerEvent: 1 + c.number%3,
		delta: func(text string, _ int) string {
			return fmt.Sprintf(chunk, `{"index":0,"delta":{"content":`+text+`},"logprobs":null,"finish_reason":null}`, "null")
		},
	}
}

func responsesFormat(c *modelCall) responseFormat {
	const response = `{"id":"resp_67c9fdcecf488190","object":"response","status":%q,"error":null,"model":"gpt-4.1","output":[%s],"text":{"format":{"type":"text"}},"usage":%s}`
	whole := fmt.Sprintf(response, "completed", `{"type":"message","role":"assistant","content":[{"type":"output_text","text":`+quoted(c.output)+`}]}`,
		fmt.Sprintf(`{"input_tokens":%d,"output_tokens":%d,"total_tokens":%d}`, c.input(), len(c.output), c.input()+len(c.output)))
	return responseFormat{
		whole:          whole,
		failure:        `{"type":"error","code":"server_error","message":"Something went wrong","param":null,"sequence_number":0}`,
		begin:          []string{`{"type":"response.created","response":` + fmt.Sprintf(response, "in_progress", "", "null") + `}`},
		end:            []string{`{"type":"response.output_text.done","text":` + quoted(c.output) + `}`, `{"type":"response.completed","response":` + whole + `}`},
		tokensPerEvent: 1 + c.number%3,
		delta: func(text string, sent int) string {
			return fmt.Sprintf(`{"type":"response.output_text.delta","item_id":"msg_67c9fdcf37fc8190","output_index":0,"content_index":0,"delta":%s,"sequence_number":%d}`, text, sent)
		},
	}
}

func messagesFormat(c *modelCall) responseFormat {
	const message = `{"id":"msg_1nZdL29xx5MUA1yADyHTEsnR8uuvGzszyY","type":"message","role":"assistant","model":"claude","content":[%s],` +
		`"usage":{"input_tokens":%d,"cache_creation_input_tokens":0,"cache_read_input_tokens":%d,"output_tokens":%d}}`
	cached := c.number % 2 * len(c.prompt) / 2
	return responseFormat{
		whole:   fmt.Sprintf(message, `{"type":"text","text":`+quoted(c.output)+`}`, c.input()-cached, cached, len(c.output)),
		failure: `{"type":"error","error":{"type":"overloaded_error","message":"Overloaded"}}`,
		begin: []string{
			`{"type":"message_start","message":` + fmt.Sprintf(message, "", c.input()-cached, cached, 1) + `}`,
			`{"type":"content_block_start","index":0,"content_block":{"type":"text","text":""}}`, `{"type":"ping"}`,
		},
		end: []string{
			`{"type":"content_block_stop","index":0}`,
			fmt.Sprintf(`{"type":"message_delta","delta":{"stop_reason":"end_turn"},"usage":{"output_tokens":%d}}`, len(c.output)), `{"type":"message_stop"}`,
		},
		tokensPerEvent: 3 + c.number%8,
		delta: func(text string, _ int) string {
			return `{"type":"content_block_delta","index":0,"delta":{"type":"text_delta","text":` + text + `}}`
		},
	}
}

func geminiFormat(c *modelCall) responseFormat {
	chunk := func(text string, output int) string {
		return fmt.Sprintf(`{"candidates":[{"content":{"parts":[{"text":%s}],"role":"model"}}],"usageMetadata":{"promptTokenCount":%d,%s"totalTokenCount":%d},"modelVersion":"gemini-flash"}`,
			text, c.input(), strings.Repeat(fmt.Sprintf(`"candidatesTokenCount":%d,`, output), min(output, 1)), c.input()+output)
	}
	return responseFormat{
		whole:          chunk(quoted(c.output), len(c.output)),
		failure:        `{"error":{"code":503,"message":"The model is overloaded.","status":"UNAVAILABLE"}}`,
		end:            []string{chunk(`""`, len(c.output))},
		tokensPerEvent: 10 + c.number%20,
		// Some models count their output only in the last chunk.
		delta: func(text string, sent int) string { return chunk(text, c.number%2*sent) },
	}
}
