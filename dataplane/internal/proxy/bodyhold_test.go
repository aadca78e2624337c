package proxy

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"strings"
	"testing"
	"time"
)

const (
	eventStream = "Content-Type: text/event-stream"
	gzipCoding  = "Content-Encoding: gzip"
	firstHalf   = `{"jsonrpc":"2.0","id":1,`
	secondHalf  = `"result":"main"}`
)

// beginsAfter checks when the caller has got the head of the response.
func beginsAfter(seconds float64) func(*testing.T, *failoverBench, *timedCaller) {
	return func(t *testing.T, _ *failoverBench, c *timedCaller) {
		if off := c.began.Seconds() - seconds; off < -0.02 || off > 0.02 {
			t.Errorf("the response began after %v, want %g s", c.began, seconds)
		}
	}
}

// ofKnownLength sends a body with a Content-Length, and pauses for a second before its rest.
func ofKnownLength(status int, fields, first, rest string) mockStep {
	return func(r *mockRequest) {
		r.write(fmt.Sprintf("HTTP/1.1 %d Status\r\n%s\r\nContent-Length: %d\r\n\r\n%s", status, fields, len(first+rest), first))
		r.sleep(time.Second)
		r.write(rest)
	}
}

// gzipHalves can each be decoded as soon as they arrive.
func gzipHalves(first, second string) (string, string) {
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
	_, _ = w.Write([]byte(first))
	_ = w.Flush()
	cut := packed.Len()
	_, _ = w.Write([]byte(second))
	_ = w.Close()
	return packed.String()[:cut], packed.String()[cut:]
}

// slowBody is a response that takes a second, and begins for the caller after so many seconds.
type slowBody struct {
	situation
	response mockStep
	begins   float64
}

func playSlowBodies(t *testing.T, rows map[string]slowBody) {
	all := map[string]situation{}
	for name, row := range rows {
		s := row.situation
		if s.accounts == "" {
			s.accounts = "main:bare"
		}
		if s.got == "" {
			s.got = "200 main"
		}
		s.main, s.tried, s.seconds, s.then = inTurn(row.response), "main", 1, beginsAfter(row.begins)
		all[name] = s
	}
	playSituations(t, all)
}

func TestStreamsAreNotHeldBack(t *testing.T) {
	json, events := inChunks(200, jsonType, time.Second, firstHalf, secondHalf), inChunks(200, eventStream, time.Second, firstHalf, secondHalf)
	const normalized = "cache_mode: default, cache_key: {normalize: true}, "
	playSlowBodies(t, map[string]slowBody{
		"events of known length":           {situation{}, ofKnownLength(200, eventStream, firstHalf, secondHalf), 0},
		"JSON without a key to mask":       {situation{accounts: "none"}, json, 0},
		"JSON that may quote the key":      {situation{}, json, 0.05},
		"events beside normalized keys":    {situation{provider: normalized}, events, 0},
		"a POST beside normalized keys":    {situation{accounts: "none", provider: normalized, request: "POST /x {}"}, json, 0},
		"events beside links":              {situation{provider: "links: [links.next], "}, events, 0},
		"a range of a document with links": {situation{accounts: "none", provider: "links: [links.next], ", got: "206 main"}, inChunks(206, jsonType, time.Second, firstHalf, secondHalf), 0},
		"events for a filter's first call": {situation{accounts: "main:bare spare:bare", provider: asRPC, request: rpcBody("eth_newBlockFilter []")}, events, 0},
	})
}

func TestResponsesThatTheNodeReadsAreHeld(t *testing.T) {
	json := inChunks(200, jsonType, time.Second, firstHalf, secondHalf)
	playSlowBodies(t, map[string]slowBody{
		"a small body of known length":   {situation{}, ofKnownLength(200, jsonType, firstHalf, secondHalf), 1},
		"a document with links":          {situation{provider: "links: [links.next], "}, json, 1},
		"a result for the cache":         {situation{provider: asRPC, request: rpcBody(getBalance)}, json, 1},
		"an error that signals may name": {situation{accounts: "main", got: "400 main"}, inChunks(400, jsonType, time.Second, firstHalf, secondHalf), 1},
	})
}

func TestCompressedStreamOfAMeteredPlan(t *testing.T) {
	first, second := gzipHalves(firstHalf, secondHalf)
	metered, fields := situation{accounts: "main:metered", request: "POST /x {}"}, jsonType+"\r\n"+gzipCoding
	failed := metered
	failed.got = "400 main"
	playSlowBodies(t, map[string]slowBody{
		"a success flows":         {metered, inChunks(200, fields, time.Second, first, second), 0},
		"an error is held":        {failed, inChunks(400, fields, time.Second, first, second), 1},
		"a known length is held":  {metered, ofKnownLength(200, fields, first, second), 1},
		"events flow in any case": {metered, ofKnownLength(200, eventStream+"\r\n"+gzipCoding, first, second), 0},
	})
}

func TestCompressionThatTheNodeHasNotAskedForPasses(t *testing.T) {
	packed := gzipText(firstHalf + secondHalf)
	keepsCoding := func(t *testing.T, _ *failoverBench, c *timedCaller) {
		if c.body != packed {
			t.Errorf("the caller has got %q", c.body)
		}
	}
	all := map[string]situation{
		"a REST response":         {},
		"the response to a write": {provider: asRPC, request: rpcBody("wallet_lock []")},
	}
	for name, s := range all {
		s.accounts, s.fields, s.main = "main:bare", []string{"Accept-Encoding: gzip"}, inTurn(func(r *mockRequest) { r.reply(200, packed, jsonType, gzipCoding) })
		s.tried, s.got, s.then = "main", "200 data", keepsCoding
		all[name] = s
	}
	playSituations(t, all)
}

// inBestCoding uses a coding that the node cannot read if the request allows that, and otherwise gzip.
func inBestCoding(body string) mockStep {
	return func(r *mockRequest) {
		if strings.Contains(r.Header.Get("Accept-Encoding"), "exotic") {
			r.reply(200, "unreadable", jsonType, "Content-Encoding: exotic")
			return
		}
		r.reply(200, gzipText(body), jsonType, gzipCoding)
	}
}

func TestNodeAsksForACodingThatItCanRead(t *testing.T) {
	exotic, result := []string{"Accept-Encoding: exotic", "Cache-Control: no-store"}, inTurn(inBestCoding(firstHalf+secondHalf))
	playSituations(t, map[string]situation{
		"for the error codes of calls": {
			accounts: "main:lenient", provider: asRPC, request: rpcBody(otherWrite), fields: exotic, main: result, tried: "main",
			got: "200 main",
		},
		"for a receipt's block": {
			accounts: "main:bare", provider: asEVM, request: rpcBody(sendTx, receiptIn(5)), fields: exotic[:1], main: result,
			tried: "main", got: "200 main",
		},
		"for a filter's id": {
			accounts: "main:bare spare:bare", provider: asRPC, request: rpcBody("eth_newBlockFilter []"), fields: exotic, main: result, tried: "main",
			got: "200 f17e10d8ebaf5fmain", // The id names its upstream.
		},
		"for the usage": {
			accounts: "main:metered", request: "POST /x {}", fields: exotic, main: inTurn(inBestCoding(`{"result":"main","usage":{"out":7}}`)),
			tried: "main", got: "200 main", then: billed("main", 7),
		},
		"a deflated error of a spare is still judged": {
			provider: asRPC, request: rpcBody(getBalance), main: inTurn(isDown), tried: "main spare", got: "503 main: page",
			spare: inTurn(func(r *mockRequest) {
				r.reply(200, packed(zlib.NewWriter, firstHalf+r.errorMember(-32601, "unknown")+"}"), jsonType, "Content-Encoding: deflate")
			}),
		},
		"a large result for a caller without gzip": {
			accounts: "main:bare", provider: asRPC, request: rpcBody(getBalance), main: inTurn(inBestCoding(firstHalf + strings.Repeat(" ", 3<<20) + secondHalf)),
			tried: "main", got: "200 main",
		},
	})
}
