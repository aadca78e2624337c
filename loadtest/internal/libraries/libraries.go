// Package libraries sends requests as client libraries of other languages do: with their header
// fields in their order, and with their spelling of queries and JSON-RPC calls.
//
// The fields of Node 20, requests 2.34 and Python 3.11 were recorded. The rest follows the sources of
// ethers 6, viem 2 and alchemy-sdk 3.
package libraries

import (
	"bufio"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Library is how one library writes its requests.
type Library struct {
	Name   string
	fields []string

	escapesCommas bool
	envelope      string // a format for id, method and the member params
	batches       bool   // simultaneous calls are one request
	checksNetwork bool   // eth_chainId goes with the reads
	omitsParams   bool   // if they are empty
	dataFirst     bool   // before "to"
	lowersAddress bool
}

const (
	methodFirst  = `{"method":%[2]q%[3]s,"id":%[1]d,"jsonrpc":"2.0"}`
	versionFirst = `{"jsonrpc":"2.0","id":%d,"method":%q%s}`
	spaced       = `{"jsonrpc": "2.0", "method": %[2]q%[3]s, "id": %[1]d}`
)

var fetchFields = []string{
	"connection: keep-alive", "accept: */*", "accept-language: *", "sec-fetch-mode: cors", "user-agent: node", "accept-encoding: gzip, deflate",
}

// The libraries, with their default settings.
var (
	Ethers = Library{
		Name: "ethers", fields: []string{"accept-encoding: gzip", "Connection: keep-alive"},
		envelope: methodFirst, batches: true, checksNetwork: true, lowersAddress: true,
	}
	Viem       = Library{Name: "viem", fields: fetchFields, envelope: versionFirst, omitsParams: true, dataFirst: true}
	AlchemySDK = Library{
		Name:     "alchemy-sdk",
		fields:   []string{"Alchemy-Ethers-Sdk-Version: 3.6.3", "Accept-Encoding: gzip", "Alchemy-Ethers-Sdk-Method: send", "Connection: keep-alive"},
		envelope: methodFirst, lowersAddress: true,
	}
	Fetch    = Library{Name: "Node's fetch", fields: fetchFields, envelope: versionFirst}
	Requests = Library{
		Name:     "Python's requests",
		fields:   []string{"User-Agent: python-requests/2.34.2", "Accept-Encoding: gzip, deflate", "Accept: */*", "Connection: keep-alive"},
		envelope: spaced, escapesCommas: true,
	}
	Urllib = Library{
		Name: "Python's urllib", fields: []string{"Accept-Encoding: identity", "User-Agent: Python-urllib/3.11", "Connection: close"},
		envelope: spaced, escapesCommas: true,
	}

	All = []Library{Ethers, Viem, AlchemySDK, Fetch, Requests, Urllib}
)

// Get returns the decoded body. The fields are the application's own, such as a placeholder key.
func (l Library) Get(ctx context.Context, address string, fields ...string) ([]byte, error) {
	if l.escapesCommas {
		address = strings.ReplaceAll(address, ",", "%2C")
	}
	return l.send(ctx, http.MethodGet, address, "", fields...)
}

// send writes the request itself, because net/http would sort the fields and add its own.
func (l Library) send(ctx context.Context, method, address, body string, own ...string) ([]byte, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return nil, err
	}
	hangUp := func() { _ = conn.Close() }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	fields := strings.Join(slices.Concat(l.fields, own), "\r\n")
	if _, err := fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: %s\r\n%s\r\n\r\n%s", method, u.RequestURI(), u.Host, fields, body); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return nil, err
	}
	return l.decode(response)
}

func (l Library) decode(response *http.Response) (body []byte, err error) {
	var r io.Reader = response.Body
	if coding := response.Header.Get("Content-Encoding"); coding != "" {
		if !strings.Contains(strings.Join(l.fields, "\n"), coding) {
			return nil, fmt.Errorf("%s does not accept the encoding %s", l.Name, coding)
		}
		r, err = gzip.NewReader(r)
		if err != nil {
			return nil, err
		}
	}
	body, err = io.ReadAll(r)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s %.200q", l.Name, response.Status, body)
	}
	return body, err
}
