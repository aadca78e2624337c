package respond

import (
	"bytes"
	"io"
	"time"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/deflated"
	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/protocol/signal"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
)

// A provider that gets its key in the URL may repeat that URL anywhere in any response, so all of the
// body is searched. A compressed body is decoded only for the search if it arrives in time, and then
// passes as it came. One that takes longer is decoded, masked and compressed again as it passes.

const (
	// maxAwaited is the largest compressed body that is searched before it is passed on, in bytes.
	maxAwaited = 8 << 20
	// documentPatience is how long the node waits for the end of a compressed body of known length.
	documentPatience = 2 * time.Second
	// streamPatience is the same for an unknown length. It is short, because such a body may be a stream.
	streamPatience = 250 * time.Millisecond
)

// noCodings are the values of Content-Encoding that servers send with a plain body.
var noCodings = []string{"", "identity", "none", "binary", "utf-8", "utf8"}

// maskURLKey hides the keys in the whole body. It reports false if the body cannot be decoded.
func (x *Responder) maskURLKey() bool {
	s := &x.up.Last.Stream
	coding, count := contentCoding(s.Head.Fields)
	switch {
	case s.Whole && len(s.Held) == 0:
		return true
	case count == 0:
		x.maskPlain()
		return true
	case count > 1 || !signal.CanDecode(coding):
		return false
	}
	if s.Whole || x.awaitCompressed() {
		leaks, err := x.in.Snap.Secrets.LeaksFrom(signal.Decoding(coding, bytes.NewReader(s.Held)))
		if !leaks {
			return err == nil
		}
		if plain := signal.Decode(coding, s.Held, inbound.MaxBuffered); plain != nil {
			x.replaceBody(x.in.Snap.Secrets.Hide(plain))
			return true
		}
	}
	x.maskCompressedStream(coding)
	return true
}

// contentCoding returns the last field that names a coding, and how many there are.
func contentCoding(fields []http1.Field) (coding []byte, count int) {
	for _, f := range fields {
		if http1.EqualFold(f.Name, "content-encoding") && !http1.MatchesAny(noCodings, f.Value) {
			coding, count = f.Value, count+1
		}
	}
	return coding, count
}

func (x *Responder) maskPlain() {
	s, secrets := &x.up.Last.Stream, x.in.Snap.Secrets
	switch {
	case s.Whole:
		if masked := secrets.Hide(s.Held); !bytes.Equal(masked, s.Held) {
			x.replaceBody(masked)
		}
	case s.Head.Body == http1.Fixed:
		s.Filter(secrets.BlankingReader)
	default:
		s.Filter(secrets.HidingReader)
	}
}

// awaitCompressed reports whether all of the body has arrived in memory.
func (x *Responder) awaitCompressed() bool {
	s, patience := &x.up.Last.Stream, streamPatience
	switch {
	case http1.IsEventStream(s.Head.Fields), s.Head.Length > maxAwaited:
		return false
	case s.Head.Body == http1.Fixed:
		patience = documentPatience
	}
	return s.PeekFor(patience, x.in.Session.Buffer(), maxAwaited, &x.turn.Memory)
}

// maskCompressedStream keeps the body in gzip for a caller that accepts it, so that it still fits the cache.
func (x *Responder) maskCompressedStream(coding []byte) {
	s := &x.up.Last.Stream
	s.Filter(func(body io.Reader) io.Reader { return x.in.Snap.Secrets.HidingReader(signal.Decoding(coding, body)) })
	s.Head.Fields = cache.RewrittenFields(s.Head.Fields)
	isReadByNode := x.up.Last.Measured || x.in.Mode == inbound.ForPart || http1.IsEventStream(s.Head.Fields)
	if !isReadByNode && cache.AcceptsGzip(x.in.Request.Fields) {
		s.Filter(deflated.Compressing)
		s.Head.Fields = cache.GzipFields(s.Head.Fields)
	}
	if s.Head.Body == http1.Fixed {
		s.Head.Body, s.Head.Length = http1.Chunked, 0
	}
	x.ForgetFields()
}
