package httpapi

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
)

// A follower tells the leader whose request it forwards. It signs that with a key that the
// leader has put into the store, where only controllers can read it.
const (
	callerHeader    = "Api-Proxy-Caller" // the address, then proxiedSuffix if that is a proxy's
	signatureHeader = "Api-Proxy-Caller-Signature"
	proxiedSuffix   = "; proxied"
)

// isProxied reports whether the peer says that it forwards the request of another.
func isProxied(r *http.Request) bool {
	return slices.ContainsFunc(forwarded, func(name string) bool { return r.Header.Values(name) != nil })
}

// describeCaller is the value of callerHeader for a request that a follower received.
func describeCaller(r *http.Request) string {
	if isProxied(r) {
		return host(r.RemoteAddr) + proxiedSuffix
	}
	return host(r.RemoteAddr)
}

func callerSignature(r *http.Request, key string) string {
	mac := hmac.New(sha256.New, []byte(key))
	_, _ = mac.Write([]byte(r.Header.Get(callerHeader) + "\n" + r.Method + "\n" + r.URL.Path))
	return hex.EncodeToString(mac.Sum(nil))
}

// identifyCaller replaces the peer with the caller that a follower vouches for.
func (s *Server) identifyCaller(c *call) *Problem {
	r, key := c.request, s.options.ForwardKey
	c.proxied = isProxied(r)
	signature := r.Header.Get(signatureHeader)
	if signature == "" {
		return nil
	}
	if key == "" || !hmac.Equal([]byte(signature), []byte(callerSignature(r, key))) {
		// passedOn makes a follower retry that still has the previous leader's key.
		return refuse(http.StatusForbidden, "Only controllers send %s; remove the header.", signatureHeader).with(passedOn, "1")
	}
	c.peer, c.proxied = strings.CutSuffix(r.Header.Get(callerHeader), proxiedSuffix)
	return nil
}
