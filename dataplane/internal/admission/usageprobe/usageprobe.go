// Package usageprobe asks a provider what an account has used, at the place where it tells that.
package usageprobe

import (
	"bytes"
	"context"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/client"
	"apiproxy.internal/dataplane/internal/upstream/credential"
	"apiproxy.internal/dataplane/internal/upstream/forward"
	"apiproxy.internal/shared/config"
)

// Question is what is sent.
type Question struct {
	Target     upstream.Target
	Query      string
	Credential *credential.Credential
	Filter     *forward.Filter // made for the same credential
}

var (
	get      = []byte("GET")
	wantJSON = []http1.Field{
		{Name: []byte("Accept"), Value: []byte("application/json")},
		{Name: []byte("Accept-Encoding"), Value: []byte("identity")},
		{Name: []byte("User-Agent"), Value: []byte("api-proxy")}, // some providers refuse a request without one
	}
)

// Answer is what the provider says.
type Answer = client.Answer

// Ask sends a question. It takes 10 s at most.
func Ask(q *Question, dial upstream.DialFunc) (Answer, error) {
	r := forward.Request{Method: get, Host: q.Target.Host, BasePath: q.Target.BasePath, Fields: wantJSON, BodyLength: forward.NoBody, Credential: q.Credential, Filter: q.Filter}
	if q.Query != "" {
		r.Query = []byte(q.Query)
	}
	return client.Do(context.Background(), q.Target, dial, forward.AppendHead(nil, &r))
}

// Reading is what an answer tells.
type Reading struct {
	Used, Limit config.Units // Limit is 0 if it is not told
	AsOf        time.Time    // when that was counted; zero = it is not told
}

// Read finds what is asked for in an answer. It is false if the answer does not say what is
// used.
func Read(body []byte, u *config.Usage) (r Reading, ok bool) {
	at := func(path string) string {
		if path == "" {
			return ""
		}
		return string(bytes.Trim(jsonrpc.At(body, strings.Split(path, ".")), `"`))
	}
	used := signal.ParseUnits(at(u.Used))
	if used < 0 {
		return r, false
	}
	r.Used, r.Limit = used, max(signal.ParseUnits(at(u.Limit)), 0)
	r.AsOf, _ = time.Parse(time.RFC3339, at(u.AsOf))
	return r, true
}
