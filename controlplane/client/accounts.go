package client

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"apiproxy.internal/shared/status"
)

// Account is an account of a provider.
type Account struct {
	Provider string `json:"provider"`
	status.Account
}

// Accounts is the answer about all accounts.
type Accounts struct {
	Accounts []Account `json:"accounts"`
}

// Accounts are the accounts of the providers that have a plan.
func (c *Client) Accounts(ctx context.Context) (Answer[Accounts], error) {
	return get[Accounts](ctx, c, "/api/v1/accounts")
}

// Holder is an account of a provider or, with Key, one of its keys; or a node; or a caller or,
// with Token, its token of that name.
type Holder struct{ Provider, Account, Key, Node, Caller, Token string }

func (h Holder) path(order string) string {
	if h.Caller != "" {
		return callerPath(h.Caller, h.Token) + "/" + order
	}
	if h.Node != "" {
		return "/api/v1/nodes/" + url.PathEscape(h.Node) + "/" + order
	}
	path := "/api/v1/accounts/" + url.PathEscape(h.Provider) + "/" + url.PathEscape(h.Account)
	if h.Key != "" {
		path += "/keys/" + url.PathEscape(h.Key)
	}
	return path + "/" + order
}

// The orders that an account, a key and a node take.
const (
	Pause   = "pause"
	Resume  = "resume"
	Disable = "disable"
	Enable  = "enable"
	Drain   = "drain"
)

// Suspension is what holds after such an order.
type Suspension struct {
	State   string     `json:"state"`
	Until   *time.Time `json:"until"`   // nil = until another order
	Pending []string   `json:"pending"` // live nodes that do not know it yet

	Warnings []Problem `json:"warnings"` // why the order may not have the effect that was meant
}

// Suspend gives an order to an account (Pause, Resume), a key, caller or token (Disable, Enable)
// or a node (Drain, Resume). ttl is how long it holds, 0 = until another order; wait is for the nodes.
func (c *Client) Suspend(ctx context.Context, h Holder, order, reason string, ttl, wait time.Duration) (Answer[Suspension], error) {
	body := map[string]string{"reason": reason}
	if ttl > 0 {
		body["ttl"] = ttl.String()
	}
	r := Change{Wait: wait}.request(http.MethodPost, h.path(order), encode(body))
	return call[Suspension](ctx, c, r)
}

// SetUsed says how many units of a window are used since it began.
func (c *Client) SetUsed(ctx context.Context, h Holder, window string, used any, reason string, wait time.Duration) (Answer[struct{ Pending []string }], error) {
	r := Change{Reason: reason, Wait: wait}.request(http.MethodPut, h.path("windows/"+url.PathEscape(window)+"/used"), encode(map[string]any{"used": used}))
	return call[struct{ Pending []string }](ctx, c, r)
}
