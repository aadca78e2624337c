package upstream

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// FirstHop is the address that is dialled, and whether that is the egress proxy's.
func (t Target) FirstHop() (addr string, proxied bool, err error) {
	r := &t.Route
	switch {
	case r.proxy.Bypasses(t.Scheme, t.Addr):
	case r.proxyProblem.Message != "":
		return "", false, r.proxyProblem
	case r.proxy.Addr != "":
		return r.proxy.Addr, true, nil
	}
	return t.Addr, false, nil
}

// Tunnel asks the egress proxy at the other end of c for a connection to the target (RFC 9110 §9.3.6).
func (t Target) Tunnel(ctx context.Context, c net.Conn) error {
	deadline, _ := ctx.Deadline()
	request := "CONNECT " + t.Addr + " HTTP/1.1\r\nHost: " + t.Addr + "\r\n"
	if p := t.Route.proxy; p.User != "" {
		request += "Proxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(p.User+":"+p.Password)) + "\r\n"
	}
	err := c.SetDeadline(deadline)
	if err == nil {
		_, err = io.WriteString(c, request+"\r\n")
	}
	var head http1.Response
	in := bufio.NewReader(c)
	for err == nil && head.Status < 200 {
		err = head.Read(in, true)
	}
	switch {
	case err != nil:
		return fmt.Errorf("egress proxy: %w", err)
	case head.Status == 407:
		return errors.New("egress proxy: status 407: authentication failed")
	case head.Status >= 300:
		return fmt.Errorf("egress proxy: status %d: it denies or cannot reach %s", head.Status, t.Addr)
	case in.Buffered() > 0: // the client speaks first, in HTTP as in TLS
		return errors.New("egress proxy: unexpected data after the CONNECT response")
	}
	return c.SetDeadline(time.Time{})
}
