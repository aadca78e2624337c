package price

import (
	"encoding/base64"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

// formerPlan is the plan openai as f43711ad has published it.
const formerPlan = `{unit: tokens, windows: {month: {limit: 100G, per: month}},
	quantities: {
		input: {at: [usage.prompt_tokens, usage.input_tokens, response.usage.input_tokens], estimate: {per_request_byte: 0.25}},
		output: {at: [usage.completion_tokens, usage.output_tokens, response.usage.output_tokens],
			estimate: {request: [max_tokens, max_completion_tokens, max_output_tokens], else: 1000}}},
	costs: [{http_method: POST, path: "*/completions", cost_per: {input: 1, output: 1}}, {path: "*", cost: 0.001}]}`

const picturePlan = `{unit: pictures, windows: {month: {limit: 100, per: month}},
	quantities: {pictures: {at: [count], estimate: {request: [n], else: 1}}}, costs: [{path: "*", cost_per: {pictures: 1}}]}`

func testPlans(t testing.TB) map[string]*Matcher {
	t.Helper()
	matchers := map[string]*Matcher{}
	for _, text := range []string{config.BuiltInPlans, "plans: {former: " + formerPlan + ", pictures: " + picturePlan + "}"} {
		doc, _, err := config.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		for name, plan := range doc.Plans {
			matchers[name] = Compile(plan)
		}
	}
	return matchers
}

func picture(size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return base64.StdEncoding.EncodeToString(data)
}

func stream(events ...string) string { return "data: " + strings.Join(events, "\n\ndata: ") + "\n\n" }

// inPieces passes a text on in pieces of a size.
func inPieces(text string, size int, take func([]byte)) {
	for piece := range slices.Chunk([]byte(text), size) {
		take(piece)
	}
}

func TestWhatAResponseIsCharged(t *testing.T) {
	const (
		request = `{"max_tokens":64000,"p":"a few words.."}` // 10 tokens
		chunk   = `{"id":"chatcmpl-1","model":"large","choices":[{"delta":{"role":"assistant","content":"eight by"}}],"obfuscation":"xyz"}`
		start   = `{"type":"message_start","message":{"content":[],"usage":{"input_tokens":5000,"output_tokens":1}}}`
		delta   = `{"type":"content_block_delta","delta":{"type":"text_delta","text":"twelve bytes"}}`
		failure = `{"type":"error","error":{"type":"overloaded_error","message":"Overloaded"}}`
		steps   = `"iterations":[{"type":"compaction","input_tokens":900,"cache_creation":{"input_tokens":9},"output_tokens":50},{"input_tokens":20,"output_tokens":3}]`
		part    = `{"candidates":[{"content":{"parts":[{"text":"twelve bytes"}]}}],"usageMetadata":{"promptTokenCount":70`
		cut     = false
		whole   = true
	)
	plans := testPlans(t)
	for name, c := range map[string]struct {
		route, response string
		complete        bool
		want            config.Units
		estimated       bool
	}{
		"no usage":            {"openai /chat/completions", stream(chunk, chunk, chunk, "[DONE]"), whole, 10 + 6, true},
		"an old plan":         {"former /chat/completions", stream(chunk, chunk, chunk), cut, 10 + 6, true},
		"short tokens":        {"openai /chat/completions", stream(slices.Repeat([]string{`{"delta":"a"}`}, 8)...), cut, 10 + 8, true},
		"escapes":             {"openai /chat/completions", stream(`{"delta":"\u4e2d\u6587\"\n"}`), cut, 10 + 2, true},
		"no response":         {"openai /chat/completions", "", cut, 10, true},
		"JSON without usage":  {"openai /chat/completions", `{"id":"1","choices":[{"message":{"content":"twelve bytes"}}]}`, whole, 10 + 3, true},
		"an unknown format":   {"former /completions", `{"reply":"twelve bytes"}`, whole, 10 + 3, true},
		"plain text":          {"openai /audio/transcriptions", `a "plain" it`, whole, 10 + 3, true},
		"repeated text":       {"openai /responses", stream(`{"delta":"twelve bytes"}`, `{"text":"twelve bytes"}`, `{"part":{"text":"twelve bytes"}}`), cut, 10 + 3, true},
		"echoed instructions": {"openai /responses", stream(`{"response":{"instructions":"twelve bytes","error":null}}`), cut, 10, true},
		"audio":               {"openai /responses", stream(`{"delta":"` + picture(9000) + `"}`), cut, 10 + 1, true},
		"stopped":             {"anthropic /v1/messages", stream(start, delta, delta), cut, 5000 + 6, true},
		"an error later":      {"anthropic /v1/messages", stream(start, delta, failure), whole, 5000 + 3, true},
		"only an error":       {"anthropic /v1/messages", stream(failure), whole, 0, true},
		"only an error, cut":  {"openai /responses", stream(`{"type":"error","message":"busy"}`), cut, 0, true},
		"a failed response":   {"openai /responses", stream(`{"response":{"error":{"message":"busy"},"usage":null}}`), whole, 0, true},
		"a running count":     {"gemini /m:streamGenerateContent", stream(part+`,"candidatesTokenCount":2}}`, part+`,"candidatesTokenCount":4}}`), cut, 70 + 4, true},
		"no running count":    {"gemini /m:streamGenerateContent", stream(part+`}}`, part+`}}`), cut, 70 + 6, true},
		"compaction":          {"anthropic /v1/messages", `{"usage":{` + steps + `,"input_tokens":20,"output_tokens":3}}`, whole, 973, false},
		"compaction, twice":   {"anthropic /v1/messages", stream(`{"usage":{`+steps+`}}`, delta, `{"usage":{"output_tokens":3,`+steps+`}}`), whole, 973, false},
		"no iterations":       {"anthropic /v1/messages", `{"usage":{"iterations":[],"input_tokens":20,"output_tokens":3}}`, whole, 23, false},
		"Anthropic as OpenAI": {"anthropic /v1/chat/completions", `{"usage":{"prompt_tokens":20,"completion_tokens":3}}`, whole, 23, false},
		"Gemini as OpenAI":    {"gemini /v1beta/openai/chat/completions", `{"usage":{"prompt_tokens":20,"completion_tokens":3,"total_tokens":99}}`, whole, 99, false},
		"the same, no usage":  {"gemini /v1beta/openai/chat/completions", stream(chunk), whole, 10 + 2, true},
		"an interaction":      {"gemini /v1beta/interactions", stream(delta, `{"interaction":{"usage":{"total_tokens":99}}}`), whole, 99, false},
		"an unknown path":     {"openai /new", `{"usage":{"input_tokens":20,"output_tokens":3}}`, whole, 23, false},
		"the same, silent":    {"openai /new", `{"text":"` + strings.Repeat("word ", 999) + `"}`, whole, 1, true},
		"unpriced":            {"openai /batches", `{"status":"validating"}`, whole, 0, true},
		"not tokens":          {"pictures /new", `{"text":"twelve bytes"}`, whole, 1, true},
	} {
		plan, path, _ := strings.Cut(c.route, " ")
		for _, size := range []int{1, 7, 1 << 20} {
			var g Gauge
			g.Begin(plans[plan].Request([]byte("POST"), []byte(path), nil, nil), false)
			g.Sent([]byte(request))
			g.Respond(strings.HasPrefix(c.response, "data:"), false)
			inPieces(c.response, size, g.Received)
			got, estimated := g.Due(c.complete, false)
			if got[0] != c.want*config.Unit || estimated != c.estimated {
				t.Errorf("%s, in pieces of %d: %v, estimated %v; want %d, %v", name, size, got[0], estimated, c.want, c.estimated)
			}
		}
	}
}

func TestMediaAreNotText(t *testing.T) {
	photo, plan := picture(300_000), testPlans(t)["former"]
	escaped := strings.NewReplacer("/", `\/`, "+", `\u002B`, "A", `A\r\n`).Replace(photo)
	for name, c := range map[string]struct {
		text     string
		isMedium bool
		want     config.Units // tokens, without the rest of the body
	}{
		"base64":          {photo, false, 1024},
		"a data URL":      {"data:image/png;base64," + strings.Repeat("x", 99_999), false, 1029},
		"two pictures":    {photo + `","` + photo, false, 2048},
		"escaped base64":  {escaped, false, 1024},
		"an upload":       {strings.Repeat("\x00 \xff", 99_999), true, 1024},
		"words":           {strings.Repeat("Two ", 10_000), false, 10_000},
		"hex":             {strings.Repeat("0a1f", 10_000), false, 10_000},
		"escaped Chinese": {strings.Repeat(`\u4E2D`, 10_000), false, 7500},
	} {
		for _, size := range []int{1, 1 << 20} {
			var g Gauge
			var reserved Prices
			g.Begin(plan.Request([]byte("POST"), []byte("/completions"), nil, nil), c.isMedium)
			inPieces(`{"max_tokens":100,"p":"`+c.text+`"}`, size, func(piece []byte) { reserved, _ = g.Sent(piece) })
			g.Respond(false, false)
			due, _ := g.Due(false, false)
			if tokens := due[0] / config.Unit; tokens < c.want || tokens > c.want+8 || reserved[0] != due[0]+100*config.Unit {
				t.Errorf("%s, in pieces of %d: %v are reserved and %v charged, want about %d", name, size, reserved[0], due[0], c.want)
			}
		}
	}
}

// The charge does not depend on where the response is divided.
func FuzzResponse(f *testing.F) {
	f.Add(stream(`{"delta":{"text":"a\"\u00e4\\"}}`, `{"usage":{"iterations":[{"input_tokens":1},[2],"]",{"input_tokens":2}]}}`), true)
	f.Add(`{"usage":[{"iterations":[[{}]}]]}}{"content":"`+picture(300), false)
	plan := testPlans(f)["anthropic"]
	f.Fuzz(func(t *testing.T, text string, events bool) {
		var due [2]Prices
		for i, size := range []int{1, 1 << 20} {
			var g Gauge
			g.Begin(plan.Request([]byte("POST"), []byte("/v1/messages"), nil, nil), false)
			g.Sent(nil)
			g.Respond(events, false)
			inPieces(text, size, g.Received)
			due[i], _ = g.Due(true, false)
		}
		if due[0] != due[1] {
			t.Errorf("%v byte by byte, %v at once", due[0][0], due[1][0])
		}
	})
}

func TestGaugeDoesNotAllocate(t *testing.T) {
	request := testPlans(t)["openai"].Request([]byte("POST"), []byte("/responses"), nil, nil)
	body, g := []byte(stream(`{"type":"text","delta":"a word","p":"`+picture(9000)+`"}`, `{"usage":{"input_tokens":1}}`)), new(Gauge)
	allocations := testing.AllocsPerRun(3, func() {
		g.Begin(request, false)
		g.Sent(body)
		g.Respond(true, false)
		g.Received(body)
		g.Due(true, false)
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}
