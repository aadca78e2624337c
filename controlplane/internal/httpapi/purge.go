package httpapi

import (
	"context"
	"regexp"
	"strings"
	"time"

	"apiproxy.internal/shared/config"
)

const purgeWait = 5 * time.Second // unless the client says something else

// PurgeInput is what a purge takes beside its body.
type PurgeInput struct {
	ChangeHeaders
	Wait string `query:"wait" doc:"Wait up to this long (at most 60s) until every connected node has purged. The default is 5s, and 0s returns at once." example:"5s"`
}

type purgeOutput struct {
	Body struct {
		ID           string       `json:"id" doc:"The purge id, as shown in logs and events."`
		Nodes        int          `json:"nodes" doc:"The number of nodes that may be serving traffic, that is, all nodes not confirmed dead."`
		Acknowledged int          `json:"acknowledged" doc:"The number of nodes that have acknowledged the purge."`
		Entries      int          `json:"entries" doc:"Cached responses that these nodes have removed."`
		Done         []PurgedNode `json:"done" nullable:"false" doc:"The nodes that have completed the purge."`
		Pending      []Pending    `json:"pending,omitempty" doc:"The nodes that have not purged yet. A node purges as soon as it reconnects to the controller; until then it keeps serving from its cache."`
	} `nameHint:"Purged"`
}

// purge reads what is to be purged, has it purged, and waits for the nodes.
func (s *Server) purge(ctx context.Context, _ *PurgeInput) (*purgeOutput, error) {
	c := callOf(ctx)
	p, err := s.readPurge(ctx)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	acting, cancel := act(ctx)
	defer cancel()
	id, err := s.options.Backend.Purge(acting, p, c.change.author, c.change.reason)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	c.changed(nil, purgedPath(p), "cache", "purged")
	wait := c.change.wait
	if query, _ := queryOf(c.request); !query.Has("wait") {
		wait = purgeWait
	}
	waiting, cancel := s.waiting(ctx, wait)
	defer cancel()
	purged := s.options.Backend.Purged(waiting, id)
	out := &purgeOutput{}
	b := &out.Body
	b.ID, b.Nodes, b.Acknowledged = id, len(purged.Done)+len(purged.Pending), len(purged.Done)
	b.Done, b.Pending = append([]PurgedNode{}, purged.Done...), purged.Pending
	for _, n := range purged.Done {
		b.Entries += n.Entries
	}
	c.result = "done"
	if len(purged.Pending) > 0 {
		c.result = "incomplete"
	}
	return out, nil
}

func (s *Server) readPurge(ctx context.Context) (p Purge, err error) {
	text, problem := callOf(ctx).text()
	if problem != nil {
		return p, problem
	}
	if err := config.Decode(text, "", &p); err != nil {
		return p, err
	}
	current, err := s.options.Backend.Current(ctx)
	if err != nil {
		return p, err
	}
	if problems := current.Config.CheckPurge(p.Provider, p.Prefix, p.Exact); len(problems) > 0 {
		return p, invalid(problems...)
	}
	p.Prefix, p.Exact = s.withoutTokens(callOf(ctx), p.Prefix), s.withoutTokens(callOf(ctx), p.Exact)
	return p, nil
}

// queryParameter matches a parameter with the separator before it.
var queryParameter = regexp.MustCompile(`[&;][^&;]*`)

// withoutTokens removes the parameters that have a token, as nodes do for the cache key. A purge is
// stored and logged, so it must not keep them.
func (s *Server) withoutTokens(c *call, target string) string {
	path, query, hasQuery := strings.Cut(target, "?")
	path = s.hideTokens(c, path)
	kept := queryParameter.ReplaceAllStringFunc("&"+query, func(parameter string) string {
		if strings.HasPrefix(parameter[1:], "proxy_token=") || s.hideTokens(c, parameter) != parameter {
			return ""
		}
		return parameter
	})
	if !hasQuery || kept == "" {
		return path
	}
	return path + "?" + kept[1:]
}
