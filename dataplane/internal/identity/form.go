package identity

import (
	"bytes"
	"mime"
	"slices"
)

// BeginsAsForm tells a URL-encoded form from JSON and files, which curl also declares as forms.
func BeginsAsForm(body []byte) bool {
	name, _, hasValue := bytes.Cut(body, []byte{'='})
	return hasValue && !slices.ContainsFunc(name, func(c byte) bool { return c < ' ' || c == '"' || c == '{' || c == '<' })
}

// TakeForm follows Take, and removes the tokens from a URL-encoded form in place.
func (s *Search[C]) TakeForm(at *Places, form []byte) []byte {
	query, plain := s.query, s.plain // A buffer that has grown to the size of a form is not kept.
	s.query = form
	form = s.takeParams(at, form)
	s.query, s.plain = query, plain
	return form
}

// TakeParts is TakeForm for a multipart form. Files are not searched.
func (s *Search[C]) TakeParts(at *Places, contentType, form []byte) []byte {
	_, attributes, err := mime.ParseMediaType(string(contentType))
	if err != nil || attributes["boundary"] == "" {
		return form
	}
	kept, delimiter := form[:0], []byte("--"+attributes["boundary"])
	for part := range bytes.SplitAfterSeq(form, delimiter) {
		if !s.takePart(at, bytes.TrimSuffix(part, delimiter)) {
			kept = append(kept, part...)
		}
	}
	return kept
}

func (s *Search[C]) takePart(at *Places, part []byte) bool {
	head, value, _ := bytes.Cut(part, []byte("\r\n\r\n"))
	_, name, isNamed := bytes.Cut(head, []byte("name="))
	if !isNamed || bytes.Contains(head, []byte("filename")) {
		return false
	}
	name, _, _ = bytes.Cut(name, []byte("\r\n"))
	return s.takeParam(at, slices.Concat(bytes.Trim(name, `"`), []byte{'='}, bytes.TrimSuffix(value, []byte("\r\n"))))
}
