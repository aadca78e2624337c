package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Change says how a configuration is to be changed.
type Change struct {
	Reason string        // for the history
	DryRun bool          // publish nothing, show what would change
	Wait   time.Duration // for the nodes, at most 60 s; 0 = not at all
	// Revision is the one that the change is based on; if another is in force, the
	// change is refused with status 412. 0 = any.
	Revision uint64
}

func (ch Change) request(method, path string, body []byte) request {
	r := request{method: method, path: path, query: url.Values{}, header: because(ch.Reason), body: body}
	if ch.DryRun {
		r.query.Set("dry_run", "true")
	}
	if ch.Wait > 0 {
		r.query.Set("wait", ch.Wait.String())
	}
	if ch.Revision > 0 {
		r.header.Set("If-Match", fmt.Sprintf("%q", strconv.FormatUint(ch.Revision, 10)))
	}
	return r
}

// Outcome is what became of a change of the configuration.
type Outcome struct {
	Revision  uint64       `json:"revision"` // in force
	Unchanged bool         `json:"unchanged"`
	Nodes     *int         `json:"nodes"`   // with Wait: those that were live at publishing
	Applied   int          `json:"applied"` // of those
	Pending   []Pending    `json:"pending"`
	Changes   []Difference `json:"changes"` // of a dry run
	Warnings  []Problem    `json:"warnings"`
	Token     *Token       `json:"token"` // of AddCaller and RotateToken

	MoreWarnings  int `json:"more_warnings"`  // that the change causes, beyond Warnings
	OlderWarnings int `json:"older_warnings"` // that the configuration had before the change

	KeysReloaded bool `json:"keys_reloaded"` // by a Reload that published nothing
}

// Difference is one value that a change changes; nil is a value that is not there.
type Difference struct {
	Path string          `json:"path"`
	Old  json.RawMessage `json:"old"`
	New  json.RawMessage `json:"new"`
}

// Configuration is the document in force.
func (c *Client) Configuration(ctx context.Context) (Answer[json.RawMessage], error) {
	return get[json.RawMessage](ctx, c, "/api/v1/config")
}

// Replace publishes a document, YAML or JSON.
func (c *Client) Replace(ctx context.Context, document []byte, ch Change) (Answer[Outcome], error) {
	r := ch.request(http.MethodPut, "/api/v1/config", document)
	r.header.Set("Content-Type", "application/yaml") // which JSON is, too
	if ch.Revision == 0 {
		r.header.Set("If-Match", "*")
	}
	return call[Outcome](ctx, c, r)
}

// Patch publishes the document in force with a JSON merge patch (RFC 7396) applied.
func (c *Client) Patch(ctx context.Context, patch []byte, ch Change) (Answer[Outcome], error) {
	r := ch.request(http.MethodPatch, "/api/v1/config", patch)
	r.header.Set("Content-Type", "application/merge-patch+json")
	return call[Outcome](ctx, c, r)
}

// Adopt publishes the controller's version of the presets and built-in plans in use. name limits
// that to a plan or a provider, and preset is that of a provider without a record. Both may be empty.
func (c *Client) Adopt(ctx context.Context, name, preset string, ch Change) (Answer[Outcome], error) {
	r := ch.request(http.MethodPost, "/api/v1/config/adopt", nil)
	if name != "" {
		r.query.Set("name", name)
	}
	if preset != "" {
		r.query.Set("preset", preset)
	}
	return call[Outcome](ctx, c, r)
}

// Reload makes the leading controller apply the edits of its configuration file.
func (c *Client) Reload(ctx context.Context, ch Change) (Answer[Outcome], error) {
	return call[Outcome](ctx, c, ch.request(http.MethodPost, "/api/v1/config/reload", nil))
}

// Revision is one entry of the history.
type Revision struct {
	Revision uint64          `json:"revision"`
	Time     time.Time       `json:"time"`
	Author   string          `json:"author"`
	Reason   string          `json:"reason"`
	Config   json.RawMessage `json:"config"` // nil in a list
}

// Revisions is the history, newest first.
type Revisions struct {
	Revisions []Revision `json:"revisions"`
}

// Revisions are the last 64 revisions.
func (c *Client) Revisions(ctx context.Context) (Answer[Revisions], error) {
	return get[Revisions](ctx, c, "/api/v1/config/revisions")
}

// Revision is one revision with its document.
func (c *Client) Revision(ctx context.Context, n uint64) (Answer[Revision], error) {
	return get[Revision](ctx, c, revisionPath(n))
}

// Restore publishes an old revision again, as a new one.
func (c *Client) Restore(ctx context.Context, n uint64, ch Change) (Answer[Outcome], error) {
	r := ch.request(http.MethodPost, revisionPath(n)+"/restore", nil)
	if ch.Revision == 0 {
		r.header.Set("If-Match", "*")
	}
	return call[Outcome](ctx, c, r)
}

func revisionPath(n uint64) string { return "/api/v1/config/revisions/" + strconv.FormatUint(n, 10) }

// Limits are the limits of the configuration in force; nil is unlimited.
type Limits struct {
	Global      *Limit            `json:"global"`
	PerIP       *Limit            `json:"per_ip"`
	PerProvider map[string]*Limit `json:"per_provider"`
}

// Limit is a token bucket.
type Limit struct {
	Rate         any    `json:"rate"` // a number per second, or text such as "5/m"
	Burst        int64  `json:"burst,omitempty"`
	OnDisconnect string `json:"on_disconnect,omitempty"`
	Hold         string `json:"hold,omitempty"`
}

// Limits are the limits in force.
func (c *Client) Limits(ctx context.Context) (Answer[Limits], error) {
	return get[Limits](ctx, c, "/api/v1/limits")
}

// The limits that belong to no provider.
const (
	Global = "global"
	PerIP  = "per_ip"
)

// SetLimit changes a limit: Global, PerIP, or that of a provider. What l leaves out
// keeps its value, but the burst, which then follows from the rate.
func (c *Client) SetLimit(ctx context.Context, name string, l Limit, ch Change) (Answer[Outcome], error) {
	path := "/api/v1/limits/" + name
	if name != Global && name != PerIP {
		path = "/api/v1/limits/per_provider/" + url.PathEscape(name)
	}
	return call[Outcome](ctx, c, ch.request(http.MethodPut, path, encode(l)))
}

// ChangeLimit sets fields of a limit, or removes the limit if fields is nil. name is as for SetLimit.
// setting is empty for the rate limit, or a provider's per_user or max_concurrent.
func (c *Client) ChangeLimit(ctx context.Context, name, setting string, fields map[string]any, ch Change) (Answer[Outcome], error) {
	path := "/api/v1/limits/per_provider/" + url.PathEscape(name)
	if setting != "" {
		path += "/" + url.PathEscape(setting)
	} else if name == Global || name == PerIP {
		path = "/api/v1/limits/" + name
	}
	if fields == nil {
		return call[Outcome](ctx, c, ch.request(http.MethodDelete, path, nil))
	}
	return call[Outcome](ctx, c, ch.request(http.MethodPut, path, encode(fields)))
}
