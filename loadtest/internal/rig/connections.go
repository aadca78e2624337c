package rig

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// Connections are raw HTTP/1.1 connections to one address, which are used in turn and kept for as
// long as the server keeps them. Each request is written exactly once, so a connection that was
// closed without notice shows as a failure. Safe for simultaneous use.
type Connections struct {
	addr string
	free chan *connection
}

// connection is open unless Conn is nil.
type connection struct {
	net.Conn
	reader *bufio.Reader
}

const connectTimeout, responseTimeout = 10 * time.Second, 30 * time.Second

// NewConnections connects to addr on demand, at most count times at once.
func NewConnections(addr string, count int) *Connections {
	c := &Connections{addr: addr, free: make(chan *connection, count)}
	for range count {
		c.free <- new(connection)
	}
	return c
}

// Send makes a request on the connection that has been free for the longest time. header holds
// names and values in turn; with "Connection", "close" the connection is not used again.
func (c *Connections) Send(method, target, body string, header ...string) Response {
	request, err := http.NewRequest(method, "http://"+c.addr+target, strings.NewReader(body))
	if err != nil {
		return Response{Err: err}
	}
	for i := 0; i+1 < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	conn := <-c.free
	defer func() { c.free <- conn }()
	response, reusable, err := conn.roundTrip(request)
	if !reusable || request.Header.Get("Connection") == "close" {
		conn.close()
	}
	if err != nil {
		return Response{Err: fmt.Errorf("%s %s: %w", method, request.URL, err)}
	}
	return response
}

// Close waits for the requests in flight and closes all connections. Later requests open new ones.
func (c *Connections) Close() {
	all := make([]*connection, cap(c.free))
	for i := range all {
		all[i] = <-c.free
		all[i].close()
	}
	for _, conn := range all {
		c.free <- conn
	}
}

func (c *connection) roundTrip(request *http.Request) (_ Response, reusable bool, err error) {
	if c.Conn == nil {
		c.Conn, err = net.DialTimeout("tcp", request.Host, connectTimeout)
		if err != nil {
			return Response{}, false, err
		}
		c.reader = bufio.NewReader(c.Conn)
	}
	_ = c.SetDeadline(time.Now().Add(responseTimeout))
	if err := request.Write(c.Conn); err != nil {
		return Response{}, false, fmt.Errorf("write: %w", err)
	}
	response, err := http.ReadResponse(c.reader, request)
	if err != nil {
		return Response{}, false, fmt.Errorf("read: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return Response{}, false, fmt.Errorf("body: %w", err)
	}
	return Response{Status: response.StatusCode, Body: string(body)}, !response.Close, nil
}

func (c *connection) close() {
	if c.Conn != nil {
		_ = c.Close()
		c.Conn = nil
	}
}
