package respond

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"time"
	"unicode/utf8"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/deflated"
	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
	"apiproxy.internal/dataplane/internal/upstream/credential"
)

// A provider that gets its key in the URL may repeat that URL anywhere in any response, so all of the
// body is searched. A compressed body is decoded only for the search if the node can wait for its end,
// and then passes as it came. A stream is decoded, masked and compressed again as it passes.

const (
	// maxAwaited is the largest compressed body that is searched before it is passed on, in bytes.
	maxAwaited = 32 << 20
	// documentPatience is how long the node waits for the end of a compressed body of known length.
	documentPatience = 10 * time.Second
	// streamPatience is the same for an unknown length. It is short, because such a body may be a stream.
	streamPatience = 250 * time.Millisecond
)

// noCodings are the values of Content-Encoding that servers send with a plain body.
var noCodings = []string{"", "identity", "none", "binary", "utf-8", "utf8", "aws-chunked"}

// maskURLKey hides the keys in the whole body. It reports false if the body cannot be decoded.
func (x *Responder) maskURLKey() bool {
	s := &x.up.Last.Stream
	coding, count := contentCoding(s.Head.Fields)
	switch {
	case s.Whole && len(s.Held) == 0:
		return true
	case count == 0:
		x.maskPlain(x.searchedSecrets())
		return true
	case count > 1 || !signal.CanDecode(coding):
		return false
	}
	isComplete := s.Whole || x.awaitCompressed(coding)
	if http1.EqualFold(coding, "gzip") && len(s.Held) > 1 && utf8.Valid(s.Held) { // The field is wrong: gzip begins with invalid UTF-8.
		x.maskPlain(x.searchedSecrets())
		return true
	}
	if isComplete {
		// The bytes themselves are searched too, because a header of gzip has a name and a comment.
		leaks, err := x.searchedSecrets().LeaksFrom(io.MultiReader(signal.Decoding(coding, bytes.NewReader(s.Held)), bytes.NewReader(s.Held)))
		if !leaks {
			return err == nil
		}
		if plain := signal.Decode(coding, s.Held, inbound.MaxBuffered); plain != nil {
			x.replaceBody(x.searchedSecrets().Hide(plain))
			return true
		}
	}
	x.maskCompressedStream(coding)
	return true
}

// searchedSecrets leaves out tokens and the short keys of others for a success, in which they may be ordinary words.
func (x *Responder) searchedSecrets() *credential.Mask {
	if x.up.Last.Stream.Head.Status >= 300 {
		return x.in.Snap.Secrets
	}
	return x.in.Plan.SuccessSecrets
}

// contentCoding returns the last coding that the fields name, and how many there are.
func contentCoding(fields []http1.Field) (coding []byte, count int) {
	for _, f := range fields {
		if !http1.EqualFold(f.Name, "content-encoding") {
			continue
		}
		for item := range bytes.SplitSeq(f.Value, []byte(",")) {
			item = bytes.TrimSpace(item)
			if !http1.MatchesAny(noCodings, item) {
				coding, count = item, count+1
			}
		}
	}
	return coding, count
}

func (x *Responder) maskPlain(secrets *credential.Mask) {
	s := &x.up.Last.Stream
	switch {
	case s.Whole && s.Head.Status == 206: // Its Content-Range must stay true.
		if secrets.Leaks(s.Held) {
			s.Held, _ = io.ReadAll(secrets.BlankingReader(bytes.NewReader(s.Held))) // Memory cannot fail.
		}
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
func (x *Responder) awaitCompressed(coding []byte) bool {
	s, patience := &x.up.Last.Stream, streamPatience
	switch {
	case http1.IsEventStream(s.Head.Fields), s.Head.Length > maxAwaited:
		return false
	case s.Head.Body == http1.Fixed:
		patience = documentPatience
	}
	return s.PeekFor(patience, x.in.Session.Buffer(), maxAwaited, &x.turn.Memory) || (x.turn.TakesPart() && x.awaitCacheable(coding))
}

// awaitCacheable waits for the end of a slow document as long as it fits the cache, which it might
// not do if it were compressed again. Streams are labeled as JSON too, so the text decides: a
// document is within its first value, and a stream has sent whole values or only white space.
func (x *Responder) awaitCacheable(coding []byte) bool {
	s, buf, most := &x.up.Last.Stream, x.in.Session.Buffer(), int(x.in.Plan.Cache.MaxBody)
	if s.Head.Body == http1.Fixed || hasDocumentType(s.Head.Fields) {
		return s.Head.Length <= int64(most) && s.Peek(buf, most, &x.turn.Memory)
	}
	for held := -1; x.up.Last.IsJSONDocument() && held < len(s.Held) && len(s.Held) <= most; {
		if text, _ := signal.DecodeStart(nil, coding, s.Held, maxSearched); len(text) > 0 {
			err := json.NewDecoder(bytes.NewReader(text)).Decode(new(json.RawMessage))
			return errors.Is(err, io.ErrUnexpectedEOF) && s.Peek(buf, most, &x.turn.Memory)
		}
		held = len(s.Held)
		if s.Peek(buf, held, &x.turn.Memory) || s.PeekFor(streamPatience, buf, most, &x.turn.Memory) {
			return true
		}
	}
	return false
}

// documentSubtypes are the media subtypes and suffixes that no stream has.
var documentSubtypes = []string{"html", "xml", "csv"}

func hasDocumentType(fields []http1.Field) bool {
	media, _ := http1.Get(fields, "content-type")
	media, _, _ = bytes.Cut(media, []byte(";"))
	return http1.MatchesAny(documentSubtypes, bytes.TrimSpace(media[bytes.LastIndexAny(media, "/+")+1:]))
}

// maskCompressedStream keeps the body in gzip for a caller that accepts it, so that it still fits the cache.
func (x *Responder) maskCompressedStream(coding []byte) {
	s := &x.up.Last.Stream
	s.Filter(func(body io.Reader) io.Reader { return x.searchedSecrets().HidingReader(signal.Decoding(coding, body)) })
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
