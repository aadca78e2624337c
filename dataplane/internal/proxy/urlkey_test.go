package proxy

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/shared/config"
)

func withKeyInQuery(doc *config.Document) {
	api := doc.Providers["api"]
	api.Auth = config.Auth{Type: config.AuthQuery, Param: "key", Value: api.Auth.Value}
	doc.Providers["api"] = api
}

// decodedBody is a body as a client reads it.
func decodedBody(response *http.Response, body string) string {
	coding := response.Header.Get("Content-Encoding")
	if coding == "" {
		return body
	}
	return string(signal.Decode([]byte(coding), []byte(body), 64<<20))
}

// page has so many rows of about 100 bytes, and a link before and after them.
func page(rows int, link string) string {
	var text strings.Builder
	fmt.Fprintf(&text, `{"self":"%s","rows":[`, link)
	for i := range rows {
		fmt.Fprintf(&text, `{"id":%d,"contract":"0x%040x","image":"https:\/\/cdn.example\/%d.png"},`, i, i%7, i)
	}
	fmt.Fprintf(&text, `{}],"next":"%s"}`, link)
	return text.String()
}

func zlibText(text string) string {
	var out bytes.Buffer
	z := zlib.NewWriter(&out)
	_, _ = z.Write([]byte(text))
	_ = z.Close()
	return out.String()
}

// allForms is a response in each coding and framing. The chunks are shorter than the key.
func allForms(status int, contentType, text string) map[string]string {
	forms := map[string]string{}
	for coding, body := range map[string]string{"identity": text, "gzip": gzipText(text), "deflate": zlibText(text)} {
		fields := "Content-Type: " + contentType
		if coding != "identity" {
			fields += "\r\nContent-Encoding: " + coding
		}
		head := fmt.Sprintf("HTTP/1.1 %d Status\r\n%s\r\nCache-Control: max-age=60\r\nTransfer-Encoding: chunked\r\n\r\n", status, fields)
		var chunks strings.Builder
		for chunk := range slices.Chunk([]byte(body[:min(len(body), 60)]), 7) {
			fmt.Fprintf(&chunks, "%x\r\n%s\r\n", len(chunk), chunk)
		}
		middle, end := body[60:len(body)-9], body[len(body)-9:]
		fmt.Fprintf(&chunks, "%x\r\n%s\r\n9\r\n%s\r\n0\r\n\r\n", len(middle), middle, end)
		forms[coding+", length"], forms[coding+", chunked"] = says(status, fields, body), head+chunks.String()
	}
	return forms
}

func TestKeyOfTheURLShowsInNoForm(t *testing.T) {
	const link = "https://api.example/x?key="
	b := newCachedBench(t, withKeyInQuery)
	path := 0
	for _, scene := range []struct {
		status      int
		contentType string
		rows        int
	}{
		{200, "application/json", 5}, {200, "application/json", 100}, {200, "application/json", 1000},
		{200, "text/html", 5}, {200, "text/html", 1000}, {200, "text/event-stream", 100}, {404, "application/json", 12000},
	} {
		masked := []string{page(scene.rows, link+"redacted"), page(scene.rows, link+strings.Repeat("x", len(benchKey)))}
		for name, response := range allForms(scene.status, scene.contentType, page(scene.rows, link+benchKey)) {
			b.answer(response)
			for _, accepted := range []string{"gzip, deflate", "identity"} {
				path++
				for range 2 { // The second response may be from the cache.
					got, body := b.do(request(fmt.Sprint("GET /api/", path), "Accept-Encoding: "+accepted))
					if text := decodedBody(got, body); got.StatusCode != scene.status || !slices.Contains(masked, text) {
						t.Errorf("%v, %s, accepting %s: %d, %d bytes: %.60q", scene, name, accepted, got.StatusCode, len(text), text)
					}
				}
			}
		}
	}
}

// The page fits the cache only while it is compressed.
func TestSearchedPageStaysCompressedAndIsPaidOnce(t *testing.T) {
	for _, key := range []string{"none", benchKey} {
		text := page(3400, "/next?key="+key)
		packed := gzipText(text)
		for name, setup := range map[string]func(*config.Document){"preset": withPreset(t, "alchemy"), "own": withKeyInQuery} {
			for _, form := range []string{"gzip, length", "gzip, chunked"} {
				b := newCachedBench(t, setup)
				b.answer(allForms(200, "application/json", text)[form])
				for range 3 {
					got, body := b.do(request("GET /api/nft/v3/getNFTsForOwner?owner=1", "Accept-Encoding: gzip"))
					b.proxyIdle()
					if decodedBody(got, body) != strings.ReplaceAll(text, benchKey, "redacted") || len(body) > 2*len(packed) {
						t.Errorf("%s, %s, key %s: %d bytes in place of %d", name, form, key, len(body), len(packed))
					}
					if key != benchKey && form == "gzip, length" && body != packed {
						t.Errorf("%s: the provider's bytes have changed", name)
					}
				}
				if b.asked.Load() != 1 {
					t.Errorf("%s, %s, key %s: %d were paid", name, form, key, b.asked.Load())
				}
			}
		}
	}
}

func TestBodyThatCannotBeSearchedIsNoSuccess(t *testing.T) {
	packed := gzipText(page(100, "/next"))
	for name, row := range map[string]struct {
		response string
		status   int
	}{
		"an unknown coding": {says(200, "Content-Encoding: compress", packed), 502},
		"two codings":       {says(200, "Content-Encoding: gzip, gzip", gzipText(packed)), 502},
		"two fields":        {says(200, "Content-Encoding: gzip\r\nContent-Encoding: gzip", gzipText(packed)), 502},
		"damaged gzip":      {says(200, "Content-Encoding: gzip", packed[:len(packed)/2]), 502},
		"an error":          {says(404, "Content-Encoding: compress", packed), 404},
		"a character set":   {says(200, "Content-Encoding: UTF-8", "text"), 200},
	} {
		b := newCachedBench(t, withKeyInQuery)
		b.answer(row.response)
		for range 2 {
			got, body := b.do(request("GET /api/x", "Accept-Encoding: gzip"))
			if got.StatusCode != row.status || strings.Contains(body, packed[:20]) || (row.status == 502) != strings.Contains(body, "Content-Encoding") {
				t.Errorf("%s: %d %.200q", name, got.StatusCode, body)
			}
		}
	}
}

func TestCallErrorThatCannotBeMaskedIsNoSuccess(t *testing.T) {
	packed := gzipText(`{"jsonrpc":"2.0","id":1,"error":{"code":1,"message":"` + benchKey + `"}}`)
	b := newCachedBench(t, withPreset(t, "alchemy, cache_mode: 'off'"))
	b.answer(says(200, "Content-Encoding: x-gzip", packed[:len(packed)-4]))
	if status, body := b.post(postTo("/", call("1", "eth_chainId"))); status != 502 || strings.Contains(body, benchKey) {
		t.Errorf("%d %q", status, body)
	}
}

func TestRequestAsksOnlyForWhatCanBeSearched(t *testing.T) {
	for _, row := range []struct{ field, sent string }{
		{"Range: bytes=30-40", ""},
		{"Range: Bytes=0-1,30-40", ""},
		{"Range: items=0-24", "Range: items=0-24"},
		{"Accept-Encoding: br, zstd;q=0.5", "Accept-Encoding: br, zstd;q=0.5"},
		{"Accept-Encoding: compress, gzip", "Accept-Encoding: gzip"},
		{"Accept-Encoding: *", "Accept-Encoding: identity"},
	} {
		name, _, _ := strings.Cut(row.field, ":")
		for _, setup := range []func(*config.Document){withKeyInQuery, nil} {
			b, want := newCachedBench(t, setup), row.sent
			if setup == nil { // The key is in a header.
				want = row.field
			}
			b.do(request("GET /api/x", row.field))
			sent := strings.ToLower(*b.last.Load())
			if strings.Contains(sent, strings.ToLower(name)) != (want != "") || !strings.Contains(sent, strings.ToLower(want)) {
				t.Errorf("%s: want %q in %q", row.field, want, sent)
			}
		}
	}
}

// The provider sends its second line only when the caller has the first.
func TestSearchedStreamDoesNotWaitForItsEnd(t *testing.T) {
	for _, contentType := range []string{"text/event-stream", "application/x-ndjson", "application/json"} {
		for _, coding := range []string{"identity", "gzip"} {
			received := make(chan struct{})
			b := newBench(t, func(conn net.Conn) {
				_, _ = readRequest(bufio.NewReader(conn))
				fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nContent-Type: %s\r\nContent-Encoding: %s\r\nTransfer-Encoding: chunked\r\n\r\n", contentType, coding)
				var chunk bytes.Buffer
				z := gzip.NewWriter(&chunk)
				for i, text := range []string{"data: 1\ndata: " + benchKey[:8], benchKey[8:] + "\n"} {
					if coding == "identity" {
						chunk.WriteString(text)
					} else {
						_, _ = z.Write([]byte(text))
						_ = []func() error{z.Flush, z.Close}[i]()
					}
					fmt.Fprintf(conn, "%x\r\n%s\r\n", chunk.Len(), chunk.Bytes())
					chunk.Reset()
					<-received
				}
				fmt.Fprint(conn, "0\r\n\r\n")
			}, withKeyInQuery)
			client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
			response, err := client.Get("http://" + b.addr + "/api/x")
			if err != nil {
				t.Fatal(err)
			}
			lines := bufio.NewReader(response.Body)
			first, _ := lines.ReadString('\n')
			close(received)
			rest, err := io.ReadAll(lines)
			_ = response.Body.Close()
			if first+string(rest) != "data: 1\ndata: redacted\n" || err != nil {
				t.Errorf("%s, %s: %q, %q, %v", contentType, coding, first, rest, err)
			}
		}
	}
}

func TestSloppyCodingPassesIfItIsClean(t *testing.T) {
	b := newCachedBench(t, withKeyInQuery)
	path := 0
	for name, row := range map[string]struct {
		coding string
		encode func(text string) string
	}{
		"a newline":         {"gzip", func(text string) string { return gzipText(text) + "\n" }},
		"padding":           {"gzip", func(text string) string { return gzipText(text) + strings.Repeat("\x00", 16) }},
		"padded members":    {"gzip", func(text string) string { return gzipText(text[:9]) + "\x00\x00" + gzipText(text[9:]) }},
		"no trailer":        {"gzip", func(text string) string { packed := gzipText(text); return packed[:len(packed)-8] }},
		"plain":             {"gzip", strings.Clone},
		"aws-chunked":       {"aws-chunked", strings.Clone},
		"gzip, aws-chunked": {"gzip,aws-chunked", gzipText},
	} {
		for _, key := range []string{"none", benchKey} {
			path++
			text := page(5, "/next?key="+key)
			b.answer(says(200, "Content-Encoding: "+row.coding, row.encode(text)))
			got, body := b.do(request(fmt.Sprint("GET /api/", path), "Accept-Encoding: gzip"))
			want := row.encode(text)
			if key == benchKey {
				body, want = decodedBody(got, body), page(5, "/next?key=redacted")
			}
			if got.StatusCode != 200 || body != want {
				t.Errorf("%s, key %s: %d %.80q", name, key, got.StatusCode, body)
			}
		}
	}
}

func TestSuccessIsNotSearchedForShortKeysOfOthers(t *testing.T) {
	b := newCachedBench(t, func(doc *config.Document) {
		withKeyInQuery(doc)
		other := doc.Providers["api"]
		other.Prefix, other.Auth.Value = "/other/", &config.SecretRef{Env: "KEY_WORD"}
		doc.Providers["other"] = other
		other.Prefix, other.Auth.Value = "/third/", &config.SecretRef{Env: "KEY_NOTAWORDATALL"}
		doc.Providers["third"] = other
	})
	path := 0
	for status, word := range map[int]string{200: "secret-word", 404: "redacted"} {
		for name, response := range allForms(status, "application/json", page(5, "/secret-word?key="+benchKey+"&b=secret-notawordatall")) {
			path++
			b.answer(response)
			got, body := b.do(request(fmt.Sprint("GET /api/", path), "Accept-Encoding: gzip, deflate"))
			if text := decodedBody(got, body); text != page(5, "/"+word+"?key=redacted&b=redacted") {
				t.Errorf("%d, %s: %.60q", status, name, text)
			}
		}
	}
	b.answer(says(200, "Content-Type: application/json", `{"error":"secret-word"}`))
	if _, body := b.do(request("GET /api/error")); body != `{"error":"redacted"}` {
		t.Errorf("an error under 200: %q", body)
	}
}

func TestLargeCleanBodyPassesAsItCame(t *testing.T) {
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.NoCompression)
	_, _ = z.Write(bytes.Repeat([]byte("row\n"), 9<<18))
	_ = z.Close()
	b := newCachedBench(t, withKeyInQuery)
	b.answer(says(200, "Content-Encoding: gzip", packed.String()))
	if _, body := b.do(request("GET /api/x", "Accept-Encoding: gzip")); body != packed.String() {
		t.Errorf("%d bytes in place of %d", len(body), packed.Len())
	}
}

// The page fits the cache only while it is compressed, and its head arrives long before its body.
func TestSlowPagePassesAsItCameAndIsPaidOnce(t *testing.T) {
	text := page(3400, "/next")
	forms := allForms(200, "application/json", text)
	forms["CSV"] = allForms(200, "text/csv; charset=utf-8", text)["gzip, chunked"]
	for name, response := range forms {
		if strings.HasPrefix(name, "identity") {
			continue
		}
		inBubble(t, name, func(t *testing.T) {
			head, body, _ := strings.Cut(response, "\r\n\r\n")
			q := new(queueBench)
			q.open(t, newProviderHost(), func(c net.Conn) {
				_, _ = readRequest(bufio.NewReader(c))
				q.asked.Add(1)
				fmt.Fprint(c, head, "\r\nConnection: close\r\n\r\n")
				for piece := range slices.Chunk([]byte(body), len(body)/4+1) {
					time.Sleep(3 * time.Second) // virtual
					_, _ = c.Write(piece)
				}
			}, `providers: {api: {UP, cache_ttl: 60s, auth: {type: query, param: key, value_env: KEY}}}`)
			for range 2 {
				c := q.start("/api/x", "Accept-Encoding: gzip, deflate")
				<-c.done
				if c.body != gzipText(text) && c.body != zlibText(text) {
					t.Errorf("%d: %d bytes that are not the provider's", c.status, len(c.body))
				}
			}
			if q.asked.Load() != 1 {
				t.Errorf("%d were paid", q.asked.Load())
			}
		})
	}
}
