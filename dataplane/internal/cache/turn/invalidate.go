package turn

import (
	"net/url"
	"strings"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/upstream"
)

// Invalidate forgets what is stored of a resource that a request may have changed which
// was none for the cache (RFC 9111 §4.4), and of those that the answer names: what a
// POST has made is no longer 404. It does so in any mode, because stored responses
// outlast one in which they are not used. to and keyPath are where the request went
// and the segments that its key has put in front of the path. It reports whether other
// nodes may be serving copies until they have heard of it.
func (t *Turn) Invalidate(answer *http1.Response, to *upstream.Target, keyPath []byte) bool {
	if t.store != nil && t.isRefresh && answer.Status < 400 {
		t.endCopies()
		return true
	}
	if t.store == nil || !cache.Unsafe(t.request.Method, answer.Status) {
		return false
	}
	t.nameTarget()
	t.invalidateTarget()
	for _, name := range [...]string{"location", "content-location"} {
		if value, ok := http1.Get(answer.Fields, name); ok && t.resolve(string(value), to, keyPath) {
			t.invalidateTarget()
		}
	}
	return t.plan.Cache.Mode != cache.Off && !t.plan.BodyIsQuestion(t.request.Method)
}

func (t *Turn) invalidateTarget() {
	t.key = append(cache.AppendResource(t.key[:0], t.plan.Name, t.target), t.plan.CacheScope...)
	t.resource = len(t.key)
	t.store.Invalidate(t.key)
	if !t.plan.BodyIsQuestion(t.request.Method) { // else each call would be told of
		t.changed()
	}
}

// resolve makes t.target what a reference in the provider's answer leads to. It reports
// false if that is not below the provider's own address: nobody may invalidate what
// belongs to another origin.
func (t *Turn) resolve(reference string, to *upstream.Target, keyPath []byte) bool {
	root := to.BasePath + string(keyPath)
	asked, err := url.Parse(to.Scheme + "://" + to.Host + root + string(t.request.Rest))
	if err != nil {
		return false
	}
	u, err := asked.Parse(reference)
	if err != nil || u.Scheme != to.Scheme || !strings.EqualFold(u.Host, to.Host) {
		return false
	}
	rest, isBelow := strings.CutPrefix(u.EscapedPath(), root)
	if !isBelow || rest != "" && rest[0] != '/' {
		return false
	}
	var query []byte
	if u.RawQuery != "" || u.ForceQuery {
		query = []byte(u.RawQuery)
	}
	path := string(t.request.Path[:len(t.request.Path)-len(t.request.Rest)]) + rest
	t.target = t.plan.AppendTarget(t.target[:0], []byte(path), []byte(rest), query)
	return true
}
