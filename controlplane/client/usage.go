package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"time"
)

// Usage is what was used of accounts from one day to another, both included (UTC).
type Usage struct {
	From string     `json:"from"`
	To   string     `json:"to"`
	Rows []UsageRow `json:"rows"`
}

// UsageRow is what was used of one day, provider, account, caller or rule of a plan. The amounts are
// in the units of plans.
type UsageRow struct {
	Key      string      `json:"key"`
	Requests int64       `json:"requests"`
	Charged  json.Number `json:"charged"`
	Refused  json.Number `json:"refused"`
	Saved    json.Number `json:"saved"`
	Rule     string      `json:"rule,omitempty"` // by cost: what the rule matches
	Unit     string      `json:"unit"`
	Money    *UsageMoney `json:"money,omitempty"` // nil = the plan has no price

	// Unpriced is how many requests were sent whose cost Charged lacks.
	Unpriced int64 `json:"unpriced,omitempty"`
	// Calls counts each call of a batch, by cost.
	Calls int64 `json:"calls,omitempty"`
	// Provider is whose units these are, by day and by caller.
	Provider string `json:"provider,omitempty"`
}

// UsageMoney is what a row's units are worth.
type UsageMoney struct {
	Currency string   `json:"currency"`
	Spent    float64  `json:"spent"`
	Saved    float64  `json:"saved"`
	Forecast *float64 `json:"forecast,omitempty"` // for the present month; may be nil
}

// UsageQuery chooses usage. By is day, provider, account, cost or caller. The dates are written
// 2026-12-31, and empty ones are the controller's choice. Provider and Caller may be empty.
type UsageQuery struct {
	By, From, To     string
	Provider, Caller string
}

// Usage is QueryUsage for all providers and callers.
func (c *Client) Usage(ctx context.Context, by, from, to string) (Answer[Usage], error) {
	return c.QueryUsage(ctx, UsageQuery{By: by, From: from, To: to})
}

// QueryUsage sums up what was used.
func (c *Client) QueryUsage(ctx context.Context, q UsageQuery) (Answer[Usage], error) {
	return call[Usage](ctx, c, q.request(url.Values{}))
}

// UsageCSV is QueryUsageCSV for all providers and callers.
func (c *Client) UsageCSV(ctx context.Context, w io.Writer, by, from, to string) error {
	return c.QueryUsageCSV(ctx, w, UsageQuery{By: by, From: from, To: to})
}

// QueryUsageCSV writes the usage as the controller formats it for spreadsheets.
func (c *Client) QueryUsageCSV(ctx context.Context, w io.Writer, q UsageQuery) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	response, err := c.send(ctx, q.request(url.Values{"format": {"csv"}}))
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	_, err = io.Copy(w, response.Body)
	return err
}

func (q UsageQuery) request(query url.Values) request {
	query.Set("by", q.By)
	for name, value := range map[string]string{"from": q.From, "to": q.To, "provider": q.Provider, "caller": q.Caller} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return request{method: http.MethodGet, path: "/api/v1/usage", query: query}
}
