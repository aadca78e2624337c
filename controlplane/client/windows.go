package client

import (
	"context"
	"net/http"
	"net/url"
)

// WindowChange sets, adds or removes a window of a provider's plan.
type WindowChange struct {
	Provider, Window string
	Account          string // may be empty if all accounts of the provider have one plan
	Limit            any    // a number, or text such as "1M"; nil removes the window
	Burst            int64  // 0 keeps the present one
	All              bool   // confirms the change for all accounts that have the plan
}

// ChangeWindow changes a window. It is refused with status 409 if other accounts have the plan, unless w.All is set.
func (c *Client) ChangeWindow(ctx context.Context, w WindowChange, ch Change) (Answer[Outcome], error) {
	path := "/api/v1/limits/per_provider/" + url.PathEscape(w.Provider) + "/windows/" + url.PathEscape(w.Window)
	r := ch.request(http.MethodDelete, path, nil)
	if w.Limit != nil {
		body := map[string]any{"limit": w.Limit}
		if w.Burst != 0 {
			body["burst"] = w.Burst
		}
		r = ch.request(http.MethodPut, path, encode(body))
	}
	if w.Account != "" {
		r.query.Set("account", w.Account)
	}
	if w.All {
		r.query.Set("all", "true")
	}
	return call[Outcome](ctx, c, r)
}
