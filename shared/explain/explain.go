// Package explain says in words why a request was answered as it was, or how one would be
// answered now. A node says what everything that a request meets has said or holds; the
// words follow from that alone, so that whoever asks gets the same ones.
package explain

import (
	"fmt"
	"strings"
	"time"
)

// Question is a request that somebody might send. Nothing is sent.
type Question struct {
	Method string   `json:"method,omitempty" required:"false" maxLength:"32" doc:"The HTTP method; GET by default." example:"GET"`
	Target string   `json:"target" maxLength:"65536" doc:"The request path and query, including the provider's prefix." example:"/zerion/v1/chains?page=2"`
	Fields []string `json:"fields,omitempty" required:"false" maxItems:"256" doc:"Request headers, each as Name: value." example:"[\"Accept: application/json\"]"`
	Body   string   `json:"body,omitempty" required:"false" doc:"The request body. For JSON-RPC it determines the price and the cache key."`
	From   string   `json:"from,omitempty" required:"false" doc:"The address of the caller; 127.0.0.1 by default." example:"203.0.113.7"`
	Node   string   `json:"node,omitempty" required:"false" doc:"The id of the node to query; any node by default."`
}

// Path is where the API of a controller, and a node's admin port, answers questions: GET with
// request_id for an Answer, POST with a Question for a Request.
const Path = "/api/v1/explain"

// Answer is what is remembered of the requests with an id.
type Answer struct {
	Requests []Request `json:"requests" nullable:"false" doc:"The requests with this id, newest first. Callers may reuse an id."`
	Silent   []string  `json:"silent" nullable:"false" doc:"Nodes that did not respond."`
}

// Forgotten says that nobody remembers a request.
func Forgotten(id string, silent []string) string {
	text := fmt.Sprintf("No node has a record of the request %.64q. Each node keeps 500 requests per error type (at most 100 per second) and samples 1 in 128 of the rest; access.log has them all.", id)
	if len(silent) > 0 {
		text += " These nodes did not respond: " + strings.Join(silent, ", ") + "."
	}
	return text
}

// Request is a request and what it has met. No provider's key, no query and no whole
// address is in it, but for what a Question has named itself.
type Request struct {
	Node      string    `json:"node" doc:"The node that has served the request."`
	Time      time.Time `json:"time"`
	RequestID string    `json:"request_id,omitempty" doc:"The request id; empty for a preview."`
	Method    string    `json:"method"`
	Path      string    `json:"path" doc:"The first 256 bytes of the path, with the provider's prefix and without the query."`
	Client    string    `json:"client" doc:"The client's IP address, truncated for privacy."`
	Caller    string    `json:"caller,omitempty" doc:"The caller's name, if the configuration has callers."`
	Provider  string    `json:"provider" doc:"The provider's name; none if no prefix matches."`

	Status    int     `json:"status" doc:"The status of the response; 0 if the request would be sent to the provider now."`
	ErrorType string  `json:"error_type" doc:"The error type, as listed in docs/errors.md; empty if nothing went wrong."`
	Detail    string  `json:"detail,omitempty" doc:"The error message, if the proxy generated the response."`
	Limit     string  `json:"limit,omitempty" doc:"The kind of the limit that refused the request, as in the access log."`
	Latency   float64 `json:"latency_ms"`
	Waited    float64 `json:"waited_ms,omitempty" doc:"How long the request waited, or would wait, for provider quota."`
	Waiting   int64   `json:"waiting,omitempty" doc:"Other requests queued for the provider's quota on this node."`
	Attempts  int     `json:"attempts" doc:"The number of upstream attempts."`
	Hedge     string  `json:"hedge,omitempty" doc:"The result of hedging, if it was triggered: won, lost or skipped."`
	Tries     []Try   `json:"tries,omitempty" doc:"The last 8 attempts, the newest last."`
	Account   string  `json:"account,omitempty" doc:"The account that was charged, or would be."`
	Key       string  `json:"key,omitempty" doc:"The name of the account's key."`
	Units     float64 `json:"units,omitempty" doc:"Quota units that were, or would be, charged to the account."`
	// Destination is where the request would be sent, without the key.
	Destination string `json:"destination,omitempty" doc:"The upstream URL that the request would be sent to, with the API key redacted."`

	Limits   []Limit   `json:"limits,omitempty" doc:"The limits, in the order in which they are checked."`
	Cache    Cache     `json:"cache"`
	Chain    *Chain    `json:"chain,omitempty" doc:"The state of the blockchain that a JSON-RPC request targets."`
	Accounts []Account `json:"accounts,omitempty" doc:"The accounts that could have served the request."`
	Breaker  Breaker   `json:"breaker"`
	Choices  []Said    `json:"choices,omitempty" doc:"The upstream of each attempt and the reason for it, if the provider has several or one is unresponsive."`

	Cause string `json:"cause" doc:"A one-sentence explanation of the response."`
	Said  []Said `json:"said" nullable:"false" doc:"The decision of each stage, in processing order."`
}

// Try is one attempt to have the provider answer.
type Try struct {
	Account string  `json:"account,omitempty"`
	Key     string  `json:"key,omitempty"`
	Status  int     `json:"status" doc:"The upstream status code; 0 if no response was received."`
	Outcome string  `json:"outcome" doc:"The attempt's outcome, as in the metric api_proxy_upstream_attempts_total." example:"timeout"`
	Latency float64 `json:"latency_ms"`
	Hedge   bool    `json:"hedge,omitempty" doc:"The attempt ran concurrently with the previous one."`

	NotInPlan bool `json:"not_in_plan,omitempty" doc:"The account's plan could not serve the request, or calls of its batch."`

	Meaning string `json:"meaning,omitempty" enum:"page,block_page,internal_error,server_error,unavailable" doc:"Set for an HTML page in place of a result, and for a doubtful error."`
}

// Said is what one part of the proxy has to say of a request.
type Said struct {
	By   string `json:"by" example:"limit global"`
	Text string `json:"text" example:"let it pass; 1999 left"`
}

// The verdicts of a Limit. Empty = it was not asked, or what it gave was given back.
const (
	Passed  = "passed"
	Refused = "refused"
	Delayed = "delayed" // the request would wait for it
	Waived  = "waived"  // it would refuse, but is not enforced
)

// Limit is a limit or a window when the request ended.
type Limit struct {
	Name    string  `json:"name" example:"per_ip"`
	Verdict string  `json:"verdict" enum:"passed,refused,delayed,waived," doc:"The limit's decision; empty if it was not checked or the request was not charged to it."`
	Left    int64   `json:"left" doc:"Remaining requests or units on this node. For a daily or monthly quota, the amount remaining cluster-wide."`
	Wait    float64 `json:"wait_s,omitempty" doc:"Seconds until the limit admits a request again."`
	Closed  bool    `json:"closed,omitempty" doc:"The provider has reported that the quota is exhausted."`
}

// Cache is what the cache had for the request.
type Cache struct {
	Answer   string `json:"answer" enum:"hit,stale,merged,miss,bypass," doc:"The cache result, as in the access log; empty without a lookup."`
	Why      string `json:"why,omitempty" doc:"Why the request was forwarded, as in Cache-Status."`
	Degraded string `json:"degraded,omitempty" doc:"Why a cached response was served as a fallback."`
	Age      int64  `json:"age_s,omitempty" doc:"The age of the cached response, in seconds."`

	Assembled bool `json:"assembled,omitempty" doc:"True if the response was assembled from cached items."`
	AddedIDs  int  `json:"added_ids,omitempty" doc:"How many ids were added to the upstream request."`
	NoCache   bool `json:"no_cache,omitempty" doc:"True if the provider's no-cache prevents hits."`
}

// Chain is what the node knew of a block chain when the request ended.
type Chain struct {
	Head         uint64   `json:"head" doc:"The newest known block; 0 if there is none."`
	HeadAge      float64  `json:"head_age_s" doc:"Seconds since the node learned of that block."`
	Confirmed    bool     `json:"confirmed" doc:"A poll has confirmed that block within latest_ttl."`
	Finalized    uint64   `json:"finalized,omitempty"`
	PollRequests uint64   `json:"poll_requests" doc:"Requests that this node has sent since startup to track the provider's chain heads."`
	PollUnits    float64  `json:"poll_units" doc:"Quota units used by those requests."`
	OwnFields    bool     `json:"own_fields,omitempty" doc:"True if the request has headers that could select a different network, so chain: evm does not apply."`
	Development  bool     `json:"development,omitempty" doc:"True if the upstream has shown itself as a development chain, so only constants are cached."`
	WrongChain   []string `json:"wrong_chain,omitempty" doc:"Upstreams that are not used because they serve another chain."`
	Stalled      []string `json:"stalled,omitempty" doc:"Upstreams whose head has stopped under traffic, and has not caught up."`
	Ahead        []string `json:"ahead,omitempty" doc:"The serving upstream, if it is a spare."`
	Serving      string   `json:"serving,omitempty" doc:"The upstream that gets the reads at the head; absent without a spare."`
	Reason       string   `json:"reason,omitempty" doc:"Why it serves: first, preferred, or the former upstream has failed or was behind."`
}

// Account is an account of the provider when the request ended.
type Account struct {
	Name    string  `json:"name"`
	Paused  bool    `json:"paused,omitempty" doc:"Paused by an operator."`
	Keys    []Key   `json:"keys"`
	Windows []Limit `json:"windows"`
}

// Key is a key by its name. The states are those of package status.
type Key struct {
	Name  string `json:"name"`
	State string `json:"state" enum:"ok,missing,disabled,rejected"`
}

// Breaker is the provider's breaker when the request ended.
type Breaker struct {
	State    string  `json:"state" enum:"closed,open,half_open," doc:"The breaker's state; empty if no provider matches."`
	Failures int     `json:"failures,omitempty" doc:"Consecutive failed attempts."`
	Wait     float64 `json:"wait_s,omitempty" doc:"Seconds until the provider is tried again."`
	Forced   string  `json:"forced,omitempty" doc:"The author and reason of a manual override."`
	// FailingRoute and OpenFor are set only with isolate_failures.
	FailingRoute string `json:"failing_route,omitempty" doc:"The request's route, if its last requests on this node have all failed."`
	OpenFor      string `json:"open_for,omitempty" enum:"request,route" doc:"Set if the request or its route has an open breaker of its own."`
}
