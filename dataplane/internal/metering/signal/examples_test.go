package signal

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

const examples = "../../../../deploy/examples/plans"

// TestExamples holds the plans of the examples against answers as those providers give them.
func TestExamples(t *testing.T) {
	now := time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC)
	for provider, rows := range map[string][]struct {
		status int
		fields string
		body   string
		want   string // what it means; then what counters tell: window, limit, remaining (below 0 = nothing), reset
	}{
		"etherscan": {
			{200, "", `{"status":"0","message":"NOTOK","result":"Max rate limit reached"}`, "slow_down second 1s"},
			{200, "", `{"status":"0","message":"NOTOK","result":"Pending in queue"}`, "pending"},
			{200, "", `{"status":"0","message":"Query Timeout occured. Please select a smaller result dataset","result":null}`, "pending"},
			{200, "", `{"jsonrpc":"2.0","id":1,"error":{"code":-32000,"message":"header not found"}}`, "pending"},
			{200, "", `{"status":"0","message":"No transactions found","result":[]}`, "-"},
			{200, "", `{"status":"1","message":"OK","result":"40891626854930000000000"}`, "-"},
			{200, "", `{"status":"0","message":"NOTOK","result":"Max calls per sec rate limit reached (3/sec)"}`, "slow_down second 1s"},
			{200, "", `{"status":"0","message":"NOTOK","result":"Max daily rate limit reached. 100000 (100%) of 100000 day/limit"}`, "spent day"},
			{200, "", `{"status":"0","message":"NOTOK","result":"Invalid API Key"}`, "bad_key"},
			{200, "", `{"status":"0","message":"NOTOK","result":"Free API access is not supported for this chain"}`, "not_in_plan"},
		},
		"infura": {
			{200, "", `{"code":-32005,"message":"Too Many Requests"}`, "slow_down second 1s"},
			{200, "", `{"id":null,"error":{"code":-32005,"message":"Too Many Requests"}}`, "slow_down second 1s"},
			{200, "", `{"id":1,"error":{"code":-32005,"message":"query returned more than 10000 results"}}`, "-"},
			{200, "", `{"jsonrpc":"2.0","id":1,"result":"0x1"}`, "-"},
			{402, "", `{"jsonrpc":"2.0","id":1,"error":{"code":-32005,"message":"daily request count exceeded, request rate limited"}}`, "spent day"},
			{429, "", `{"jsonrpc":"2.0","id":1,"error":{"code":-32005,"message":"project ID request rate exceeded"}}`, "slow_down second 1s"},
		},
		"quicknode": {
			{200, "", `{"id":1,"error":{"code":-32003,"message":"transaction rejected"}}`, "-"},
			{403, "", `custom trace not found in allowed custom traces`, "not_in_plan"},
			{200, "", `{"jsonrpc":"2.0","error":{"code":-32007,"message":"15/second request limit reached"}}`, "slow_down second"},
			{429, "x-ratelimit-reset: 43288", `{"error":{"code":-32003,"message":"daily request limit reached"}}`, "spent month"},
			{200, "", `{"id":1,"error":{"code":-32003,"message":"daily request limit reached"}}`, "spent month"},
			{429, "x-ratelimit-reset: 2", ``, "slow_down second 2s"},
			{401, "", ``, "bad_key"},
			{403, "", ``, "bad_key"},
		},
		"helius": {
			{429, "", `{"jsonrpc":"2.0","error":{"code":-32429,"message":"rate limited"}}`, "slow_down second 1s"},
			{429, "", `{"jsonrpc":"2.0","error":{"code":-32429,"message":"max usage reached"}}`, "spent month"},
			{200, "", `max usage reached`, "spent month"},
			{401, "", `{"jsonrpc":"2.0","error":{"code":-32401,"message":"invalid api key provided"}}`, "bad_key"},
		},
		"moralis": {
			{401, "", `{"message":"Your Moralis Free usage is paused"}`, "spent day"},
			{429, "", `{"message":"Rate limit exceeded."}`, "slow_down throughput 1s"},
			{401, "", `{"message":"Your included usage has been consumed, please upgrade"}`, "spent day"},
			{401, "", `{"message":"Token is invalid format"}`, "bad_key"},
		},
		"coinmarketcap": {
			{429, "", `{"status":{"error_code":1008,"error_message":"You've exceeded your API Key's HTTP request rate limit."}}`, "slow_down minute"},
			{429, "", `{"status":{"error_code":1009}}`, "spent month 24h0m0s"},
			{429, "", `{"status":{"error_code":1010}}`, "spent month"},
			{401, "", `{"status":{"error_code":1001,"error_message":"This API Key is invalid."}}`, "bad_key"},
			{403, "", `{"status":{"error_code":1006}}`, "not_in_plan"},
			{200, "", `{"status":{"error_code":0},"data":{}}`, "-"},
		},
		"openai": {
			{401, "", `{"error":{"code":"mismatched_organization"}}`, "-"},
			{401, "", `{"error":{"message":"Missing scopes: api.model.read","code":null}}`, "-"},
			{429, "", `{"error":{"message":"Request too large for gpt-4o","type":"tokens","code":"rate_limit_exceeded"}}`, "busy"},
			{429, "x-ratelimit-reset-tokens: 6m0s", `{"error":{"type":"tokens","code":"rate_limit_exceeded"}}`, "busy"},
			{429, "", `{"error":{"type":"insufficient_quota","code":"insufficient_quota"}}`, "spent day 1h0m0s"},
			{401, "", `{"error":{"code":"invalid_api_key"}}`, "bad_key"},
			{200, "x-ratelimit-remaining-requests: 499", `{}`, "-"},
		},
		"gemini": {
			{400, "", `{"error":{"code":400,"message":"API key not valid. Please pass a valid API key.","status":"INVALID_ARGUMENT"}}`, "bad_key"},
			{429, "", `{"error":{"code":429,"status":"RESOURCE_EXHAUSTED"}}`, "busy"},
			{429, "", `{"error":{"code":429,"message":"Your project has exceeded its monthly spending cap. Please go to AI Studio."}}`, "spent month 1h0m0s"},
			{402, "", `{"error":{"code":402,"message":"Your prepayment credits are depleted."}}`, "spent month 1h0m0s"},
		},
		"anthropic": {
			{429, "retry-after: 12", `{"type":"error","error":{"type":"rate_limit_error"}}`, "busy"},
			{429, "", `{"type":"error","error":{"type":"rate_limit_error"}}`, "busy"},
			{429, "", `{"type":"error","error":{"type":"rate_limit_error","details":{"error_code":"enforced_spend_limit_reached"}}}`, "spent month 1h0m0s"},
			{529, "", `{"type":"error","error":{"type":"overloaded_error"}}`, "busy"},
			{401, "", `{"type":"error","error":{"type":"authentication_error"}}`, "bad_key"},
			{200, "anthropic-ratelimit-requests-limit: 50|anthropic-ratelimit-requests-remaining: 49|anthropic-ratelimit-requests-reset: 2026-03-01T10:00:30Z", `{}`, "-"},
			{400, "", `{"type":"error","error":{"message":"You have reached your specified API usage limits. You will regain access on 2026-04-01 at 00:00 UTC."}}`, "spent month 1h0m0s"},
			{400, "", `{"type":"error","error":{"message":"max_tokens: field required"}}`, "-"},
		},
		"github": {
			{403, "x-ratelimit-resource: search|x-ratelimit-remaining: 0", `{}`, "-"},
			{200, "x-ratelimit-resource: search|x-ratelimit-limit: 30|x-ratelimit-remaining: 29", `{}`, "-"},
			{403, "x-ratelimit-resource: core|x-ratelimit-remaining: 0|x-ratelimit-reset: 1772361000", `{"message":"API rate limit exceeded for user ID 1."}`, "spent hour 30m0s"},
			{403, "x-ratelimit-remaining: 4000|retry-after: 60", `{"message":"You have exceeded a secondary rate limit."}`, "slow_down second 1m0s"},
			{403, "x-ratelimit-remaining: 4000", `{"message":"Resource not accessible by personal access token"}`, "-"},
			{401, "", `{"message":"Bad credentials"}`, "bad_key"},
			{200, "x-ratelimit-resource: core|x-ratelimit-limit: 5000|x-ratelimit-remaining: 4999|x-ratelimit-reset: 1772361000", `{}`, "- hour 5000 4999 30m0s"},
		},
		"stripe": {
			{429, "", `{"error":{"code":"lock_timeout"}}`, "not_in_plan"},
			{429, "Stripe-Rate-Limited-Reason: global-rate", ``, "slow_down second 1s"},
			{429, "Stripe-Rate-Limited-Reason: resource-specific", ``, "not_in_plan"},
			{401, "", ``, "bad_key"},
		},
		"cloudflare": {
			{403, "", `{"errors":[{"code":9109,"message":"Unauthorized to access requested resource"}]}`, "-"},
			{429, `Ratelimit: "default";r=0`, ``, "slow_down five-minutes 5m0s"},
			{429, `Ratelimit: "rtwo_gw_apigw";r=0;t=300`, ``, "busy"},
			{429, "", ``, "busy"},
			{200, `Ratelimit: "list_zones";r=0;t=9`, `{"success":true}`, "-"},
			{200, `Ratelimit: "list_zones";r=0;t=9, "default";r=50;t=30`, `{"success":true}`, "- five-minutes -0.001 50 30s"},
			{200, `Ratelimit: "default";r=50;t=30`, `{"success":true}`, "- five-minutes -0.001 50 30s"},
			{403, "", `{"success":false,"errors":[{"code":9109,"message":"Invalid access token"}]}`, "bad_key"},
		},
		"google-maps": {
			{200, "", `{"error_message":"This API project is not authorized to use this API.","status":"REQUEST_DENIED"}`, "not_in_plan"},
			{200, "", `{"results":[],"status":"OK"}`, "-"},
			{200, "", `{"results":[],"status":"OVER_QUERY_LIMIT"}`, "slow_down minute 1s"},
			{200, "", `{"error_message":"You have exceeded your daily request quota for this API.","status":"OVER_QUERY_LIMIT"}`, "busy"},
			{200, "", `{"results":[],"status":"OVER_DAILY_LIMIT"}`, "spent day"},
			{200, "", `{"error_message":"The provided API key is invalid.","results":[],"status":"REQUEST_DENIED"}`, "bad_key"},
		},
	} {
		text, err := os.ReadFile(filepath.Join(examples, provider+".yaml"))
		if err != nil {
			t.Fatal(err)
		}
		doc, warnings, err := config.Parse(text)
		if err != nil || len(warnings) > 0 {
			t.Errorf("%s: %v %v", provider, warnings, err)
			continue
		}
		if lines := strings.Count(string(text), "\n"); lines > 25 {
			t.Errorf("%s has %d lines", provider, lines)
		}
		rules := doc.ProviderAccounts(provider)[0].Rules
		for _, row := range rows {
			a := &Answer{Status: row.status, Fields: fields(strings.Split(row.fields, "|")...), Body: []byte(row.body), Asked: Asked{Path: []byte("/v1/models")}}
			got := show(rules, a, now)
			for _, c := range CompileCounters(rules) {
				if told, _ := c.Tells(a.Fields); told && row.status == 200 {
					r := c.Read(a.Fields, now)
					got += fmt.Sprintf(" %s %s %s %v", rules.WindowNames()[c.Window], r.Limit, r.Remaining, r.Reset)
				}
			}
			if got != row.want {
				t.Errorf("%s: %d %s %s: %s, want %s", provider, row.status, row.fields, row.body, got, row.want)
			}
		}
	}
	files, _ := filepath.Glob(examples + "/*.yaml")
	if len(files) != 13 {
		t.Errorf("there are %d examples, and answers for 13", len(files))
	}
}
