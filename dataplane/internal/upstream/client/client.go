// Package client sends requests of the node's own: questions to providers about usage, and
// traces to their collector. That of net/http would take half a megabyte more memory.
package client

import (
	"context"
	"errors"
	"io"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/upstream"
)

// Answer is what the server says.
type Answer struct {
	Status int // 200..999
	Fields []http1.Field
	Body   []byte
}

const (
	patience = 10 * time.Second
	maxBody  = 64 << 10
)

var errLong = errors.New("the response is longer than 64 KiB")

// Do sends a whole request on a connection of its own. It takes 10 s at most; ctx ends it
// when it is connected.
func Do(ctx context.Context, to upstream.Target, dial upstream.DialFunc, request []byte) (a Answer, err error) {
	pool := upstream.NewPool(to, dial)
	defer pool.Close()
	conn, err := pool.Get(upstream.Timeouts{Connect: patience, Send: patience, Read: patience}, time.Now().Add(patience), true)
	if err != nil {
		return a, err
	}
	defer conn.Release(false)
	defer context.AfterFunc(ctx, conn.Cancel)()
	if _, err = conn.Ask(request); err != nil {
		return a, err
	}
	var head http1.Response
	for head.Status < 200 {
		if err = head.Read(conn.R, false); err != nil {
			return a, err
		}
	}
	var body http1.Body
	body.Reset(conn.R, &head)
	a.Status, a.Fields = head.Status, head.Fields
	if a.Body, err = io.ReadAll(io.LimitReader(&body, maxBody+1)); err == nil && len(a.Body) > maxBody {
		err = errLong
	}
	return a, err
}
