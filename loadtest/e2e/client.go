package e2e

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"apiproxy.internal/shared/host/hosttest"
)

// Client speaks HTTP with nodes and the controller. Safe for simultaneous use.
type Client struct {
	T         testing.TB
	Transport *http.Transport
	State     func() string  // what a test that has waited in vain shows; may be nil
	Host      *hosttest.Host // the machine of all clients, 127.0.0.1; nil in real time

	http *http.Client
}

// NewClient returns a client whose connections are closed at the end of the test.
func NewClient(t testing.TB) *Client {
	transport := &http.Transport{MaxIdleConnsPerHost: 1000}
	t.Cleanup(transport.CloseIdleConnections)
	c := &Client{T: t, Transport: transport, http: &http.Client{Transport: transport, Timeout: Patience}}
	if b := bubbleOf(t); b != nil {
		c.Host = b.client
		transport.DialContext = b.client.DialContext
	}
	return c
}

// Do sends a request and leaves the response to the caller.
func (c *Client) Do(r *http.Request) (*http.Response, error) { return c.http.Do(r) }

// Answer is what a client got.
type Answer struct {
	Status int
	Header http.Header
	Body   string
}

// Try sends a request. header holds names and values in turn.
func (c *Client) Try(method, url, body string, header ...string) (Answer, error) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return Answer{}, err
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return Answer{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	return Answer{resp.StatusCode, resp.Header, string(text)}, err
}

// Send sends a request that must be answered, whatever the status.
func (c *Client) Send(method, url, body string) Answer {
	c.T.Helper()
	a, err := c.Try(method, url, body)
	if err != nil {
		c.T.Errorf("%s %s: %v", method, url, err)
	}
	return a
}

// Get is Send without a body.
func (c *Client) Get(url string) Answer { c.T.Helper(); return c.Send("GET", url, "") }

// Eventually waits until ok.
func (c *Client) Eventually(what string, ok func() bool) {
	c.T.Helper()
	Eventually(c.T, what, ok, c.State)
}

// Burst sends n equal requests at once and counts the statuses.
func (c *Client) Burst(n int, method, url string) (statuses map[int]int, answers []Answer) {
	c.T.Helper()
	answers = make([]Answer, n)
	Together(n, func(i int) { answers[i] = c.Send(method, url, "") })
	statuses = map[int]int{}
	for _, a := range answers {
		statuses[a.Status]++
	}
	return statuses, answers
}

// Together calls do with 0 to n-1 at the same moment and waits for all calls.
func Together(n int, do func(i int)) {
	begin := make(chan struct{})
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			<-begin
			do(i)
		})
	}
	close(begin)
	all.Wait()
}
