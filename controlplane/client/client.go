// Package client calls the API of a controller. It knows that API and nothing of the
// programs behind it.
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/shared/cli/localtoken"
)

// Options say where a controller is and who calls it.
type Options struct {
	URL    string      // http or https, without user and password
	Token  string      // empty = the one that a controller of this machine at URL has generated, if any
	Author string      // of changes, for the history; empty = the controller's default
	TLS    *tls.Config // nil = the authorities of the system
}

// Client calls one controller. It is safe for simultaneous use.
type Client struct {
	options Options
	base    string
	http    *http.Client
}

const (
	headerTimeout = 90 * time.Second // the controller waits up to 60 s for nodes
	maxAnswer     = 64 << 20         // bytes; a history of large documents is far below
)

// New checks the options; it does not connect.
func New(o Options) (*Client, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
		return nil, errors.New("invalid controller address; use http://HOST:PORT or https://HOST, without a user name or password")
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig, transport.ResponseHeaderTimeout = o.TLS, headerTimeout
	if o.Token == "" {
		o.Token = useLocalToken(u, transport)
	}
	return &Client{options: o, base: strings.TrimSuffix(u.String(), "/"), http: &http.Client{
		Transport: transport,
		// The API has no redirects, so whoever answers with one is not a controller.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// useLocalToken returns the token that a controller of this machine at u has generated, if there is one.
// The transport then connects only to that controller.
func useLocalToken(u *url.URL, transport *http.Transport) string {
	token, address := localtoken.Find(u)
	if token != "" {
		dial := transport.DialContext
		transport.Proxy = nil
		transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) { return dial(ctx, network, address) }
	}
	return token
}

// Close ends idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Answer is what a controller has answered.
type Answer[T any] struct {
	Value    T
	Text     []byte // JSON as it came: it may have fields that T does not know
	Revision uint64 // of the configuration, where the answer names one; else 0
}

// Error is a refusal by the controller.
type Error struct {
	Status   int       `json:"status"`
	Detail   string    `json:"detail"`   // what is wrong and what to do about it
	Revision uint64    `json:"revision"` // in force, where the request named another one; else 0
	Problems []Problem `json:"problems"` // the first 100 things that are wrong with the input

	MoreProblems int `json:"more_problems"` // beyond Problems
}

// Problem is one thing that is wrong with an input, or odd about it.
type Problem struct {
	Path    string `json:"path"`
	Message string `json:"message"`
	Remedy  string `json:"remedy"`
	Line    int    `json:"line"` // from 1; 0 = unknown
}

// String is the problem in one line.
func (p Problem) String() string {
	var s strings.Builder
	if p.Line > 0 {
		fmt.Fprintf(&s, "line %d: ", p.Line)
	}
	if p.Path != "" {
		s.WriteString(p.Path + ": ")
	}
	s.WriteString(p.Message)
	if p.Remedy != "" {
		s.WriteString(" (" + p.Remedy + ")")
	}
	return s.String()
}

func (e *Error) Error() string {
	if len(e.Problems) < 2 { // the detail has a single one
		return cmp.Or(e.Detail, http.StatusText(e.Status))
	}
	lines := []string{e.Detail}
	for _, p := range e.Problems {
		lines = append(lines, "  "+p.String())
	}
	if e.MoreProblems > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", e.MoreProblems))
	}
	return strings.Join(lines, "\n")
}

// ErrUnreachable says that no controller has answered.
var ErrUnreachable = errors.New("cannot reach a controller")

// request is what differs between calls.
type request struct {
	method, path string
	query        url.Values
	header       http.Header
	body         []byte
}

// send returns an answer whose status is 2xx; the caller closes its body.
func (c *Client) send(ctx context.Context, r request) (*http.Response, error) {
	target := c.base + r.path
	if len(r.query) > 0 {
		target += "?" + r.query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, r.method, target, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	for name, values := range r.header {
		req.Header[name] = values
	}
	req.Header.Set("Accept", "application/json")
	if c.options.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.options.Token)
	}
	if c.options.Author != "" && r.method != http.MethodGet {
		req.Header.Set("X-Change-Author", c.options.Author)
	}
	response, err := c.http.Do(req)
	if err != nil {
		if detail, ok := errors.AsType[*url.Error](err); ok {
			err = detail.Err
		}
		return nil, fmt.Errorf("%w at %s: %w", ErrUnreachable, c.base, err)
	}
	if response.StatusCode/100 == 2 {
		return response, nil
	}
	defer func() { _ = response.Body.Close() }()
	refusal := &struct {
		Error
		ErrorType string `json:"error_type"` // only nodes have it
	}{}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err != nil || json.Unmarshal(text, refusal) != nil || refusal.Detail == "" {
		return nil, fmt.Errorf("%w at %s: the server returned %s; check that this is the controller's API address", ErrUnreachable, c.base, response.Status)
	}
	if refusal.ErrorType != "" {
		return nil, fmt.Errorf("%w at %s: this address belongs to a node; the controller's API listens on port 8090 by default. "+
			"A standalone node has no controller: edit its file (--config) and send it SIGHUP", ErrUnreachable, c.base)
	}
	refusal.Status = response.StatusCode
	return nil, &refusal.Error
}

// call sends a request and decodes the answer.
func call[T any](ctx context.Context, c *Client, r request) (a Answer[T], err error) {
	response, err := c.send(ctx, r)
	if err != nil {
		return a, err
	}
	defer func() { _ = response.Body.Close() }()
	if a.Text, err = io.ReadAll(io.LimitReader(response.Body, maxAnswer)); err != nil {
		return a, fmt.Errorf("%w at %s: the response was truncated: %w", ErrUnreachable, c.base, err)
	}
	if err := json.Unmarshal(a.Text, &a.Value); err != nil {
		return a, fmt.Errorf("%w at %s: the response is not from a controller's API: %w", ErrUnreachable, c.base, err)
	}
	a.Revision, _ = strconv.ParseUint(strings.Trim(response.Header.Get("ETag"), `"`), 10, 64)
	return a, nil
}

func get[T any](ctx context.Context, c *Client, path string) (Answer[T], error) {
	return call[T](ctx, c, request{method: http.MethodGet, path: path})
}
