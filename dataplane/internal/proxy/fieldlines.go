package proxy

import (
	"bytes"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/upstream/forward"
)

// everyField is for writeFields.
func everyField([]byte) bool { return true }

// writeFields writes those field lines of a provider's answer, or of a stored one,
// whose names only accepts, as they are and in their order. fasthttp has fields of
// its own: it would put the time of sending into Date, which says when the answer was
// made (RFC 9110 §6.6.1), and keep the last line of several Server, Content-Type or
// Content-Encoding. So the lines go where it takes bytes as they come, behind the
// reason phrase. Configure turns its Date off; an answer without one gets the time of now.
//
// Content-Length stays fasthttp's: it has to agree with what it writes.
func (x *exchange) writeFields(status int, fields []http1.Field, only func(name []byte) bool) {
	h := &x.ctx.Response.Header
	lines, dated := append(x.head[:0], fasthttp.StatusMessage(status)...), false
	for i := range fields {
		name, value := fields[i].Name, fields[i].Value
		if !only(name) {
			continue
		}
		if http1.EqualFold(name, "content-length") {
			h.SetBytesV("Content-Length", value)
			continue
		}
		dated = dated || http1.EqualFold(name, "date")
		lines = append(append(lines, '\r', '\n'), name...)
		if lines = append(lines, ':', ' '); http1.EqualFold(name, "link") {
			lines = forward.AppendLink(lines, value, x.appendAbsolute)
		} else {
			lines = append(lines, value...)
		}
	}
	if !dated {
		lines = fasthttp.AppendHTTPDate(append(lines, "\r\nDate: "...), time.Now())
	}
	x.head = lines
	room := lines
	if len(lines) <= len(blanks) {
		room = blanks[:len(lines)] // in which it need not look for line ends
	}
	h.SetStatusMessage(room)
	copy(h.StatusMessage(), lines) // it would have made blanks of the line ends
}

var blanks = bytes.Repeat([]byte{' '}, 4<<10)
