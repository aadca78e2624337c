package proxy

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

const tokenPlan = `{windows: {month: {limit: 1M, per: month}, day: {limit: 1000, per: day}},
	quantities: {
		input: {at: [usage.in, message.usage.in], estimate: {per_request_byte: 0.25}},
		output: {at: [usage.out, message.usage.out], estimate: {request: [max_tokens], else: 1000}}},
	costs: [
		{request_json: {at: model, matches: "large-*"}, cost_per: {input: 5, output: 20}, day: 1},
		{path: /free, cost: 0},
		{path: "*", cost_per: {input: 1, output: 4}, day: 1}]}`

func postTo(path, body string) string {
	return fmt.Sprintf("POST /api%s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
}

func chunkedReply(fields string, complete bool, chunks ...string) string {
	text := "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n" + fields + "\r\n"
	for _, c := range chunks {
		text += fmt.Sprintf("%x\r\n%s\r\n", len(c), c)
	}
	if complete {
		text += "0\r\n\r\n"
	}
	return text
}

func gzipText(text string) string {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	z.Write([]byte(text))
	z.Close()
	return out.String()
}

// replyOnce reads a whole request, writes the reply and closes the connection.
func replyOnce(reply string) func(net.Conn) {
	return func(c net.Conn) {
		defer c.Close()
		if r, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
			io.Copy(io.Discard, r.Body)
			io.WriteString(c, reply)
		}
	}
}

// post returns as much of the response body as arrives.
func (b *bench) post(request string) (status int, body string) {
	b.t.Helper()
	c := dialClient(b.t, b).conn
	defer c.Close()
	go io.WriteString(c, request)
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		b.t.Fatal(err)
	}
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func TestCostsFromTheBody(t *testing.T) {
	const (
		events = "Content-Type: text/event-stream\r\n"
		small  = `{"model":"small","max_tokens":50,"p":""}` // 40 bytes
		input  = 10
		words  = 4 * 4 // the 16 bytes of text in word
		stated = `{"usage":{"in":7,"out":3}}`
		start  = "data: {\"message\":{\"usage\":{\"in\":7,\"out\":1}}}\n\n"
		word   = "data: {\"text\":\"\\\"usage\\\":{\\\"in\\\":9}\",\"usage\":null}\n\n"
		end    = "data: {\"usage\":{\"in\":null,\"out\":3}}\n\n"
	)
	whole := func(status int, fields, body string) string {
		return fmt.Sprintf("HTTP/1.1 %d X\r\n%sContent-Length: %d\r\n\r\n%s", status, fields, len(body), body)
	}
	long := strings.Repeat("x", 200<<10)
	for name, c := range map[string]struct {
		request, reply string
		want           int64
		estimated      bool
	}{
		"JSON":             {small, whole(200, "", stated), 19, false},
		"by model":         {`{"mod\u0065l":"large-1"}`, whole(200, "", stated), 95, false},
		"the last model":   {`{"model":"large-1","model":"small"}`, whole(200, "", stated), 19, false},
		"a late model":     {`{"p":"` + long + `","model":"large-1"}`, whole(200, "", stated), 95, false},
		"zero":             {small, whole(200, "", `{"usage":{"in":0,"out":0}}`), 0, false},
		"one of two":       {small, whole(200, "", `{"usage":{"in":7}}`), 7, false},
		"beyond estimate":  {small, whole(200, "", `{"usage":{"in":7,"out":1000}}`), 4007, false},
		"large JSON":       {small, whole(200, "", `{"p":"`+long+`",`+stated[1:]), 19, false},
		"gzip":             {small, whole(200, "Content-Encoding: gzip\r\n", gzipText(stated)), 19, false},
		"large gzip":       {small, whole(200, "Content-Encoding: gzip\r\n", gzipText(`{"p":"`+long+`",`+stated[1:])), 19, false},
		"events":           {small, chunkedReply(events, true, start, word, end[:20], end[20:], "data: [DONE]\n\n"), 19, false},
		"a large event":    {small, chunkedReply(events, true, `data: {"p":"`+long+`",`+stated[1:]+"\n\n"), 19, false},
		"gzip events":      {small, chunkedReply(events+"Content-Encoding: gzip\r\n", true, gzipText(start+word+end)), 19, false},
		"NDJSON":           {small, chunkedReply("", true, `{"usage":{"in":7,"out":1}}`+"\n", stated+"\n"), 19, false},
		"array":            {small, chunkedReply("", true, `[{"usage":{"in":7,"out":1}},`, stated+"]"), 19, false},
		"an error":         {small, whole(400, "", `{"error":{}}`), 0, false},
		"no usage":         {small, chunkedReply(events, true, word), input + words, true},
		"unknown coding":   {small, whole(200, "Content-Encoding: br\r\n", stated), input, true},
		"cut":              {small, chunkedReply(events, false, word), input + words, true},
		"cut, placeholder": {small, chunkedReply(events, false, start, word), 7 + words, true},
		"cut after usage":  {small, chunkedReply(events, false, start, word, end), 19, true},
		"no response":      {small, "", input, true},
		"never nothing":    {`{"max_tokens":0}`, chunkedReply(events, false, strings.ReplaceAll(start, `7,"out":1`, `0,"out":0`)), 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, replyOnce(c.reply), withPlan(t, tokenPlan))
			_, body := b.post(postTo("/chat", c.request))
			if !c.estimated && name != "an error" && !strings.Contains(body, `"usage"`) {
				t.Errorf("the caller got %.100q", body)
			}
			line, left := b.lines(1)[0], b.left()
			if used := 1_000_000 - left[0]; used != c.want || left[1] != 999 || strings.Contains(line, `"estimated":true`) != c.estimated {
				t.Errorf("%d units and %d requests are used, want %d and 1: %s", used, 1000-left[1], c.want, line)
			}
		})
	}
}

// The estimate is held while a stream lasts, and each event arrives before the next is sent.
func TestStreamsHoldTheirEstimate(t *testing.T) {
	for _, compressed := range []bool{false, true} {
		next := make(chan string)
		b := newBench(t, func(c net.Conn) {
			defer c.Close()
			r, _ := http.ReadRequest(bufio.NewReader(c))
			io.Copy(io.Discard, r.Body)
			fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nConnection: close\r\n%s\r\n", map[bool]string{true: "Content-Encoding: gzip\r\n"}[compressed])
			z := gzip.NewWriter(c)
			for line := range next {
				if !compressed {
					io.WriteString(c, line)
					continue
				}
				io.WriteString(z, line)
				z.Flush()
			}
			if compressed {
				z.Close()
			}
		}, withPlan(t, tokenPlan))
		c := dialClient(t, b).conn
		io.WriteString(c, postTo("/chat", `{"max_tokens":100,"p":"`+strings.Repeat("x", 39_975)+`"}`))
		next <- "{}\n"
		response, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewReader(response.Body)
		lines.ReadString('\n')
		if _, d := b.snap.Plans[0].Accounts[0].Windows[0].Part.Take(b.proxy.Clock(), 0); d.Remaining != 1_000_000-10_400 {
			t.Errorf("%d are left during the stream", d.Remaining)
		}
		const last = `{"usage":{"in":7,"out":3}}` + "\n"
		next <- last
		if got, _ := lines.ReadString('\n'); got != last {
			t.Errorf("got %q", got)
		}
		close(next)
		io.Copy(io.Discard, lines)
		if left := b.left(); left[0] != 1_000_000-19 {
			t.Errorf("%d are left after it", left[0])
		}
	}
}

func TestAnEstimateAloneRefusesNothing(t *testing.T) {
	const body = `{"usage":{"in":100,"out":50}}`
	reply := fmt.Sprintf("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	b := newBench(t, replyOnce(reply), withPlan(t, strings.Replace(tokenPlan, "limit: 1M", "limit: 900", 1)))
	for i, want := range []int{200, 200, 200, 429} {
		if status, text := b.post(postTo("/chat", `{"max_tokens":64000}`)); status != want {
			t.Errorf("request %d: %d %s", i, status, text)
		}
		b.proxyIdle()
	}
}

// The reservation must leave the node's part of a vast window room for the refund.
func TestAHugeEstimateIsRefunded(t *testing.T) {
	const body = `{"usage":{"in":100,"out":50}}`
	reply := fmt.Sprintf("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	b := newBench(t, replyOnce(reply), withPlan(t, strings.Replace(tokenPlan, "limit: 1M", "limit: 100G", 1)))
	for i, tokens := range []string{"50", "2147483647", "1e12", "50"} {
		if status, text := b.post(postTo("/chat", `{"max_tokens":`+tokens+`}`)); status != 200 {
			t.Errorf("%s: %d %s", tokens, status, text)
		}
		b.proxyIdle()
		if used := 100_000_000_000 - b.left()[0]; used != int64(i+1)*300 {
			t.Errorf("%d are used after %s", used, tokens)
		}
	}
}
