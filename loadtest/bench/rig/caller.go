//go:build alone && linux

package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const pricePath = "/api/v3/simple/price"

// A request knows its right response.
type request struct {
	wire     string
	subjects []string                // under which the provider notes it
	check    func(text []byte) error // of the decoded body
	gzip     bool                    // whether it accepts gzip
	maxBytes int                     // of the body as it is sent; 0 for any number

	verified []byte // the last body that was right, which need not be decoded again
}

// A caller is an application that uses Node.js's fetch.
type caller struct {
	host string
	gzip bool
}

var usualCaller = caller{"127.0.0.1:8080", true}

func (c caller) request(target, body string, check func([]byte) error, subjects ...string) *request {
	method, fields := "GET", "Host: "+c.host+"\r\nConnection: keep-alive\r\nAccept: */*\r\n"+
		"Accept-Language: *\r\nSec-Fetch-Mode: cors\r\nUser-Agent: node\r\n"
	if c.gzip {
		fields += "Accept-Encoding: gzip, deflate\r\n"
	}
	if body != "" {
		method = "POST"
		fields += fmt.Sprintf("Content-Type: application/json\r\nContent-Length: %d\r\n", len(body))
	}
	wire := method + " " + target + " HTTP/1.1\r\n" + fields + "\r\n" + body
	return &request{wire: wire, subjects: subjects, check: check, gzip: c.gzip}
}

// get expects the document byte for byte, with links that begin with linkBase.
func (c caller) get(prefix string, d *document, linkBase string) *request {
	want := d.text(linkBase)
	r := c.request(prefix+d.path+d.query, "", func(text []byte) error {
		if !bytes.Equal(text, want) {
			return fmt.Errorf("got %d bytes, want %d: %.120s", len(text), len(want), text)
		}
		return nil
	}, d.path)
	if c.gzip {
		r.maxBytes = len(d.packed) * 3 / 2 // Saving CPU by not compressing does not count.
	}
	return r
}

// prices expects the prices of these coins and no others.
func (c caller) prices(ids ...string) *request {
	target := "/coingecko" + pricePath + "?vs_currencies=usd&include_24hr_change=true&ids=" + strings.Join(ids, ",")
	return c.request(target, "", func(text []byte) error {
		var got map[string]json.RawMessage
		right := json.Unmarshal(text, &got) == nil && len(got) == len(ids)
		for _, id := range ids {
			right = right && string(got[id]) == price(id)
		}
		if !right {
			return fmt.Errorf("not the requested prices: %.120s", text)
		}
		return nil
	}, ids...)
}

func (c caller) ethCall(prefix string) *request {
	data := "0x70a08231" + strings.Repeat("0", 56) + newName()
	return c.call(prefix, "eth_call", `{"to":"0xa0b86991c6218b36c1d19d4a2e9eb0ce3606eb48","data":"`+data+`"},"latest"`, data)
}

func (c caller) transaction(prefix, suffix string) *request {
	data := "0x02f8" + newName() + suffix
	return c.call(prefix, "eth_sendRawTransaction", `"`+data+`"`, data)
}

func (c caller) call(prefix, method, params, data string) *request {
	id := serial.Add(1)
	body := fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":[%s]}`, id, method, params)
	return c.request(prefix, body, func(text []byte) error {
		var got struct {
			ID     int64
			Result string
		}
		if json.Unmarshal(text, &got) != nil || got.ID != id || got.Result != callResult(data) {
			return fmt.Errorf("not the result of this %s: %.120s", method, text)
		}
		return nil
	}, data)
}

type response struct {
	status int
	header http.Header
	body   []byte
}

// verify checks the status, the coding with its checksum, and the content.
func (r *request) verify(got response) error {
	text, coding := got.body, got.header.Get("Content-Encoding")
	switch {
	case got.status != http.StatusOK:
		return fmt.Errorf("status %d: %.200q", got.status, text)
	case coding != "" && (coding != "gzip" || !r.gzip):
		return fmt.Errorf("the caller does not accept %s", coding)
	case r.maxBytes > 0 && (coding != "gzip" || len(text) > r.maxBytes):
		return fmt.Errorf("%d bytes in coding %q, want at most %d in gzip", len(text), coding, r.maxBytes)
	case r.verified != nil && bytes.Equal(text, r.verified):
		return nil
	case coding == "gzip":
		z, err := gzip.NewReader(bytes.NewReader(text))
		if err == nil {
			text, err = io.ReadAll(z)
		}
		if err != nil {
			return err
		}
	}
	if err := r.check(text); err != nil {
		return err
	}
	r.verified = got.body
	return nil
}

type connection struct {
	net.Conn
	reader *bufio.Reader
}

func dial(addr string) (*connection, error) {
	c, err := net.Dial("tcp", addr)
	return &connection{c, bufio.NewReaderSize(c, 64<<10)}, err
}

func (c *connection) exchange(r *request) (response, error) {
	if err := c.SetDeadline(time.Now().Add(15 * time.Second)); err != nil {
		return response{}, err
	}
	if _, err := io.WriteString(c, r.wire); err != nil {
		return response{}, err
	}
	res, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return response{}, err
	}
	body := bytes.NewBuffer(make([]byte, 0, max(res.ContentLength, 0)+bytes.MinRead))
	_, err = body.ReadFrom(res.Body)
	return response{res.StatusCode, res.Header, body.Bytes()}, err
}
