package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"apiproxy.internal/shared/status"
)

// Status is the whole cluster as it is now.
func (c *Client) Status(ctx context.Context) (Answer[status.Document], error) {
	return get[status.Document](ctx, c, "/status?format=json")
}

// Node is a node and its parts of the limits, by the name of the limit.
type Node struct {
	status.Node
	Shares map[string]status.Share `json:"shares"`
}

// Nodes is the answer about all nodes.
type Nodes struct {
	Nodes []Node `json:"nodes"`
}

// Nodes are the nodes that the leader knows.
func (c *Client) Nodes(ctx context.Context) (Answer[Nodes], error) {
	return get[Nodes](ctx, c, "/api/v1/nodes")
}

// Forget confirms that a node is dead, so that its shares are given away.
func (c *Client) Forget(ctx context.Context, node, reason string) (Answer[struct{ ID, State string }], error) {
	return call[struct{ ID, State string }](ctx, c, request{
		method: http.MethodDelete, path: "/api/v1/nodes/" + url.PathEscape(node), header: because(reason),
	})
}

// ForgetRestored confirms that all nodes of a restored backup are dead, and that its totals are
// complete.
func (c *Client) ForgetRestored(ctx context.Context, reason string) (Answer[struct{ Nodes []string }], error) {
	return call[struct{ Nodes []string }](ctx, c, request{method: http.MethodPost, path: "/api/v1/nodes/forget-restored", header: because(reason)})
}

// Breakers is the answer about all breakers, by provider.
type Breakers struct {
	Breakers map[string]status.Breaker `json:"breakers"`
}

// Breakers are the breakers of all providers.
func (c *Client) Breakers(ctx context.Context) (Answer[Breakers], error) {
	return get[Breakers](ctx, c, "/api/v1/breakers")
}

// The orders that a breaker takes.
const (
	Trip  = "trip"  // hold it open
	Reset = "reset" // close it; automatic from then on
	Auto  = "auto"  // drop the hold
)

// Order gives an order to a breaker and returns it as it is then. ttl is how long Trip
// holds; 0 = until another order.
func (c *Client) Order(ctx context.Context, provider, order, reason string, ttl time.Duration) (Answer[status.Breaker], error) {
	body := map[string]string{"reason": reason}
	if ttl > 0 {
		body["ttl"] = ttl.String()
	}
	return call[status.Breaker](ctx, c, request{
		method: http.MethodPost, path: "/api/v1/breakers/" + url.PathEscape(provider) + "/" + order, body: encode(body),
	})
}

// Purge says which stored answers are to be forgotten: those for which all that is
// given holds.
type Purge struct {
	Provider string `json:"provider,omitempty"`
	Prefix   string `json:"prefix,omitempty"`
	Exact    string `json:"exact,omitempty"`
}

// Purged says how far a purge has come.
type Purged struct {
	ID           string    `json:"id"`
	Nodes        int       `json:"nodes"`
	Acknowledged int       `json:"acknowledged"`
	Entries      int       `json:"entries"`
	Pending      []Pending `json:"pending"`
}

// Pending is a node that is not so far yet.
type Pending struct {
	ID     string `json:"id"`
	Reason string `json:"reason"`
}

// Purge makes the nodes forget stored answers and waits for them, for 5 s at most.
func (c *Client) Purge(ctx context.Context, p Purge, reason string) (Answer[Purged], error) {
	return call[Purged](ctx, c, request{method: http.MethodPost, path: "/api/v1/cache/purge", header: because(reason), body: encode(p)})
}

// Audits is who has changed what, newest first.
type Audits struct {
	Entries []struct {
		Time   time.Time `json:"time"`
		Author string    `json:"author"`
		Method string    `json:"method"`
		Path   string    `json:"path"`
		Result string    `json:"result"`
		Reason string    `json:"reason"`
	} `json:"entries"`
}

// Audits are the last changes that were asked for, refused ones too.
func (c *Client) Audits(ctx context.Context) (Answer[Audits], error) {
	return get[Audits](ctx, c, "/api/v1/audit")
}

// because is the header with the reason of a change.
func because(reason string) http.Header {
	if reason == "" {
		return http.Header{}
	}
	return http.Header{"X-Change-Reason": {reason}}
}

func encode(v any) []byte {
	text, _ := json.Marshal(v) // all that comes here can be encoded
	return text
}
