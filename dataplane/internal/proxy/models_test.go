package proxy

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

var modelPresets = []string{"openai", "openai-tier-1", "anthropic", "anthropic-tier-1", "gemini"}

const mainAndSpare = ", show_account: true, order: [main, spare], accounts: {main: {keys: [{value_env: KEY_MAIN}]}, spare: {keys: [{value_env: KEY_SPARE}]}}"

// chunkedAs is a response of unknown length.
func chunkedAs(status int, fields, body string) string {
	return strings.Replace(chunkedReply(fields, true, body), "200 OK", fmt.Sprint(status, " Status"), 1)
}

func TestBusyModelTakesNothingFromOthers(t *testing.T) {
	const (
		refusal = `{"error":{"type":"requests","message":"Rate limit reached for model large"}}`
		fields  = "Retry-After: 59\r\nx-ratelimit-remaining-requests: 0\r\nanthropic-ratelimit-requests-remaining: 0\r\n"
	)
	for _, preset := range modelPresets {
		b := newCachedBench(t, withPreset(t, preset))
		for _, status := range []int{429, 503, 529} {
			b.answer(chunkedAs(status, fields, refusal))
			for range b.snap.Document.CircuitBreaker.FailureThreshold + 1 {
				before := b.asked.Load()
				response, body := b.do(postTo("/v1/messages", `{"model":"large"}`))
				if response.StatusCode != status || body != refusal || response.Header.Get("Retry-After") != "59" || b.asked.Load() != before+1 {
					t.Fatalf("%s, %d: %d %v %s", preset, status, response.StatusCode, response.Header, body)
				}
			}
		}
		b.answer(says(200, strings.TrimSpace(fields), "{}"))
		for range 2 {
			if status, body := b.post(postTo("/v1/messages", `{"model":"small"}`)); status != 200 {
				t.Errorf("%s, another model: %d %s", preset, status, body)
			}
		}
	}
}

func TestBusyModelIsAskedAtTheNextAccount(t *testing.T) {
	for _, preset := range modelPresets {
		b := newCachedBench(t, withPreset(t, preset+mainAndSpare))
		b.script.Store(new(func(request string) string {
			if (strings.Contains(request, "secret-main") && strings.Contains(request, "large")) || strings.Contains(request, "huge") {
				return chunkedAs(529, "", "{}")
			}
			return okReply
		}))
		for _, row := range [][2]string{{"large", "200 spare"}, {"huge", "529 spare"}, {"small", "200 main"}} {
			response, _ := b.do(postTo("/v1/messages", `{"model":"`+row[0]+`"}`))
			if got := fmt.Sprint(response.StatusCode, " ", response.Header.Get("X-Provider-Account")); got != row[1] {
				t.Errorf("%s, model %s: %s, want %s", preset, row[0], got, row[1])
			}
		}
	}
}

// A busy model is no success either, which would hide an outage of the others.
func TestBusyModelDoesNotResetTheBreaker(t *testing.T) {
	b := newCachedBench(t, withPreset(t, "openai, circuit_breaker: {failure_threshold: 2}"))
	for i, status := range []int{500, 429, 500} {
		b.answer(says(status, "", "{}"))
		b.post(postTo("/models", fmt.Sprintf(`{"model":"m%d"}`, i)))
	}
	if status, body := b.post(postTo("/models", "{}")); status != 503 || b.asked.Load() != 3 {
		t.Errorf("%d %s", status, body)
	}
}

func TestOnlyTheAccountsOwnFaultTakesItOutOfUse(t *testing.T) {
	const (
		noCredit = "Your credit balance is too low to access the Anthropic API."
		badKey   = "API key not valid. Please pass a valid API key."
	)
	message := func(text string) string { return `{"error":{"message":"` + text + `"}}` }
	for _, row := range []struct {
		presets, path string
		status        int
		body          string
		stays         bool
	}{
		{"openai openai-tier-1", "/responses", 429, `{"error":{"code":"insufficient_quota"}}`, false},
		{"openai openai-tier-1", "/responses", 401, `{"error":{"code":"invalid_api_key"}}`, false},
		{"openai openai-tier-1", "/organization/projects", 401, `{"error":{"code":"invalid_api_key"}}`, true},
		{"anthropic anthropic-tier-1", "/v1/messages", 400, message(noCredit), false},
		{"anthropic anthropic-tier-1", "/v1/messages", 400, message(noCredit + ": Extra inputs are not permitted"), true},
		{"anthropic anthropic-tier-1", "/v1/messages", 400, message("Tool '" + noCredit + "' not found"), true},
		{"anthropic anthropic-tier-1", "/v1/messages", 401, message("invalid x-api-key"), false},
		{"anthropic anthropic-tier-1", "/v1/messages", 401, message("OAuth authentication is currently not supported."), true},
		{"anthropic anthropic-tier-1", "/v1/organizations/usage_report/messages", 401, message("invalid x-api-key"), true},
		{"gemini", "/v1beta/models/m:generateContent", 400, message(badKey), false},
		{"gemini", "/v1beta/models/m:generateContent", 400, message("Invalid JSON payload received. Unknown name " + badKey), true},
		{"gemini", "/v1beta/models/m:generateContent", 504, `{"error":{"status":"DEADLINE_EXCEEDED"}}`, true},
	} {
		for preset := range strings.FieldsSeq(row.presets) {
			b := newCachedBench(t, withPreset(t, preset+", max_wait: 0s, circuit_breaker: {failure_threshold: 2}"))
			b.answer(says(row.status, "", row.body))
			for i := range 2 { // These lack the echoed text, as the part of a large request does that the node keeps.
				b.post(postTo(row.path, fmt.Sprintf(`{"n":%d}`, i)))
			}
			b.answer(okReply)
			if status, body := b.post(postTo(row.path, "{}")); (status == 200) != row.stays {
				t.Errorf("%s after %d %s at %s: %d %s", preset, row.status, row.body, row.path, status, body)
			}
		}
	}
}

func TestCallerDoesNotChooseTheOrganization(t *testing.T) {
	b := newCachedBench(t, withPreset(t, "openai"))
	b.do(request("GET /api/models", "OpenAI-Organization: org-other", "OpenAI-Project: proj-other", "OpenAI-Beta: assistants=v2"))
	if got := *b.last.Load(); strings.Contains(got, "-other") || !strings.Contains(got, "OpenAI-Beta") {
		t.Errorf("the provider got %s", got)
	}
}

func TestModelPresetsAreNoTighterThanTheirProviders(t *testing.T) {
	for _, preset := range modelPresets {
		plan := newCachedBench(t, withPreset(t, preset)).snap.Plans[0]
		if min(plan.Timeouts.Read, plan.Timeouts.Send) < 10*time.Minute || plan.Total != 0 || plan.MaxBody <= 512<<20 {
			t.Errorf("%s: %+v, total %v, %d bytes", preset, plan.Timeouts, plan.Total, plan.MaxBody)
		}
	}
}

func TestProviderHasItsOwnBodyLimit(t *testing.T) {
	b := newCachedBench(t, func(doc *config.Document) {
		doc.Proxy.MaxBodySize = 100
		for name, size := range map[string]config.ByteSize{"large": 200_000, "small": 10} {
			p := doc.Providers["api"]
			p.Prefix, p.MaxBodySize = "/api/"+name+"/", &size
			doc.Providers[name] = p
		}
	})
	for path, limit := range map[string]int{"/x": 100, "/large/x?a=b": 200_000, "/small/x": 10} {
		body := strings.Repeat("x", limit)
		if status, _ := b.post(postTo(path, body)); status != 200 || !strings.HasSuffix(*b.last.Load(), body) {
			t.Errorf("%s, at the limit: %d", path, status)
		}
		// The refusal does not wait for the body.
		if response, _ := b.do(request("POST /api"+path, fmt.Sprint("Content-Length: ", limit+1))); response.StatusCode != 413 {
			t.Errorf("%s, announced: %d", path, response.StatusCode)
		}
	}
	chunked := request("POST /api/small/x", "Transfer-Encoding: chunked") + "b\r\n01234567890\r\n0\r\n\r\n"
	if response, _ := b.do(chunked); response.StatusCode != 413 {
		t.Errorf("chunked: %d", response.StatusCode)
	}
}

func TestVersionMayBeRepeated(t *testing.T) {
	b := newCachedBench(t, func(doc *config.Document) {
		p := doc.Providers["api"]
		p.Prefix = "/bare/"
		doc.Providers["bare"] = p
		p.Prefix, p.Upstream = "/api/", p.Upstream+"/v1"
		doc.Providers["api"] = p
	})
	b.script.Store(new(func(request string) string { return says(200, "", strings.Fields(request)[1]) }))
	for _, row := range []struct {
		target, sent string
		asked        int64
	}{
		{"/api/models?a=1", "/v1/models?a=1", 1},
		{"/api/v1/models?a=1", "/v1/models?a=1", 1}, // from the cache
		{"/api/v1", "/v1", 2},
		{"/api/", "/v1", 2},
		{"/api/v10/x", "/v1/v10/x", 3},
		{"/api/v1/v1/models?a=1", "/v1/v1/models?a=1", 4},
		{"/bare/v1/models", "/v1/models", 5},
	} {
		if _, sent := b.get(row.target); sent != row.sent || b.asked.Load() != row.asked {
			t.Errorf("%+v: sent as %s, %d requests", row, sent, b.asked.Load())
		}
	}
	b.post(postTo("/v1/models?a=1", "{}"))
	b.get("/api/models?a=1")
	if b.asked.Load() != 7 {
		t.Error("a write by one path leaves a response stored for the other")
	}
}

func TestAddressesThatSDKsFollowLeadBack(t *testing.T) {
	b := newCachedBench(t, withPreset(t, "anthropic"))
	b.answer(says(200, "Content-Type: application/json", `{"results_url":"http://`+b.upstream.addr+`/v1/messages/batches/1/results"}`))
	if _, body := b.get("/api/v1/messages/batches/1"); body != `{"results_url":"http://proxy/api/v1/messages/batches/1/results"}` {
		t.Errorf("a batch: %s", body)
	}
	b = newCachedBench(t, withPreset(t, "gemini"))
	const session = "/upload/v1beta/files?upload_id=7&upload_protocol=resumable"
	b.answer(says(200, "X-Goog-Upload-URL: http://"+b.upstream.addr+session+"&key=canary-key-1234", ""))
	response, _ := b.do(request("POST /api/upload/v1beta/files", "X-Forwarded-Proto: https"))
	if got := response.Header.Get("X-Goog-Upload-URL"); response.StatusCode != http.StatusOK || got != "https://proxy/api"+session {
		t.Errorf("an upload: %d %s", response.StatusCode, got)
	}
}
