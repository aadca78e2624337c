package access

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"mime/multipart"

	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

var errMultipart = errors.New("it is not a valid multipart form")

// formText has the parameters of a form as a folded query. A form can be large, so all three are
// slices of one buffer, QUERY&FORM&QUERY.
type formText struct{ alone, afterQuery, beforeQuery []byte }

// readForm returns errMultipart together with the parameters before the fault.
func readForm(q *metering.Request, body []byte, copies *memlimit.Claim) (form formText, err error) {
	var encoded []byte
	// JSON without "=" has no parameters, because curl declares every body as a form.
	if metering.FormType(q.Fields, metering.URLEncoded) != nil && (bytes.IndexByte(body, '=') >= 0 || !json.Valid(body)) {
		encoded = bytes.TrimSpace(body)
	}
	contentType := metering.FormType(q.Fields, metering.Multipart)
	size := len(encoded) + 2*(len(q.Query)+len("&"))
	err = writeParts(func(text []byte) { size += len(text) }, body, contentType)
	if !claim(copies, size) {
		return form, errNoMemory
	}
	text := append(appendFolded(make([]byte, 0, size), q.Query), '&')
	start := len(text)
	text = appendFolded(text, encoded)
	parts := len(text)
	if len(encoded) == 0 {
		parts-- // The first part brings its own separator.
	}
	text = text[:parts]
	_ = writeParts(func(piece []byte) { text = append(text, piece...) }, body, contentType) // It fails as before.
	text = text[:parts+len(lowerInPlace(text[parts:]))]
	end := len(text)
	if end <= start {
		return form, err
	}
	text = appendFolded(append(text, '&'), q.Query)
	return formText{alone: text[start:end], afterQuery: text[:end], beforeQuery: text[start:]}, err
}

// queryWriter receives a query in pieces.
type queryWriter func([]byte)

var ampersand, escapedAmpersand, equalsSign = []byte("&"), []byte("%26"), []byte("=")

// Write passes on a name or a value, in which "&" separates nothing.
func (w queryWriter) Write(text []byte) (int, error) {
	for rest := text; ; w(escapedAmpersand) {
		before, after, found := bytes.Cut(rest, ampersand)
		w(before)
		if !found {
			return len(text), nil
		}
		rest = after
	}
}

// writeParts writes &NAME=VALUE for each part of a multipart form that is not a file.
func writeParts(w queryWriter, body, contentType []byte) error {
	if contentType == nil {
		return nil
	}
	_, attributes, _ := mime.ParseMediaType(string(contentType)) // NextPart reports a missing boundary.
	parts := multipart.NewReader(bytes.NewReader(body), attributes["boundary"])
	buffer := make([]byte, 1<<10)
	for {
		part, err := parts.NextPart()
		if err == io.EOF { // A wrapped EOF means that the form is incomplete.
			return nil
		}
		if err != nil || part.FormName() == "" {
			return errMultipart
		}
		if part.FileName() != "" {
			continue
		}
		w(ampersand)
		_, _ = io.WriteString(w, part.FormName())
		w(equalsSign)
		_, err = io.CopyBuffer(w, part, buffer)
		if err != nil {
			return errMultipart
		}
	}
}
