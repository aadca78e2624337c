package http1

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"
)

// Where we and net/http disagree on whether an answer can be read, and why. FuzzResponse
// shows that both read alike what both accept.
func TestDiffersFromNetHTTP(t *testing.T) {
	const end = "Content-Length: 2\r\n\r\nok"
	for _, row := range []struct {
		why    string
		wire   string
		accept bool // we do, and net/http does not; else the other way round
	}{
		{"an empty line before the status line is left over from the answer before", "\r\nHTTP/1.1 200 OK\r\n" + end, true},
		{"a tab in the status line changes nothing", "HTTP/1.1\t200 OK\r\n" + end, true},
		{"equal lengths in one field are one length (RFC 9112 §6.3)", "HTTP/1.1 200 OK\r\nContent-Length: 2, 2\r\n\r\nok", true},
		{"control bytes in a value become blanks", "HTTP/1.1 200 OK\r\nA: \x01\r\n" + end, true},

		{"the length loses to the chunks for some readers only", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\n2\r\nok\r\n0\r\n\r\n", false},
		{"where LF ends a line beside CRLF, a value of the provider may be a field to others", "HTTP/1.1 200 OK\r\nA: 1\n" + end, false},
		{"a folded length is no length to some", "HTTP/1.1 200 OK\r\nContent-Length:\r\n 2\r\n\r\nok", false},
		{"chunks in HTTP/1.0 are the body itself to some", "HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", false},
		{"nobody asked for another protocol", "HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\n\r\n", false},
	} {
		br := bufio.NewReader(strings.NewReader(row.wire))
		var (
			r Response
			b Body
		)
		ours := readFinal(&r, br, false)
		if ours == nil {
			b.Reset(br, &r)
			_, ours = io.ReadAll(&b)
		}
		resp, theirs := http.ReadResponse(bufio.NewReader(strings.NewReader(row.wire)), nil)
		if theirs == nil {
			_, theirs = io.ReadAll(resp.Body)
		}
		if (ours == nil) != row.accept || (theirs == nil) == row.accept {
			t.Errorf("%s: we say %v, net/http says %v", row.why, ours, theirs)
		}
	}
}
