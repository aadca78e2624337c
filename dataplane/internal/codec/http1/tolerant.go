package http1

import "bytes"

// Responses are read tolerantly where they have one reading all the same, for an
// upstream that writes a field oddly serves all its callers; docs/reference/http-behaviour.md lists
// what is repaired and what is not. Nothing here is done for requests.

// parseFields parses the field lines of raw from start on, which end in an empty
// line. readHead has seen to the line ends.
func (r *Response) parseFields(start int) error {
	r.Fields, r.paddedFraming = r.Fields[:0], false
	for block := r.raw[start:]; ; {
		var line []byte
		if line, block = cutLine(block); len(line) == 0 {
			return nil
		}
		f, err := parseField(line)
		if err != nil {
			if f, err = repairField(line); err != nil {
				return err
			}
			r.paddedFraming = r.paddedFraming || isFraming(f.Name)
		}
		if len(r.Fields) >= MaxFields {
			return ErrTooMany
		}
		r.Fields = append(r.Fields, f)
	}
}

func cutLine(block []byte) (line, rest []byte) {
	end := bytes.IndexByte(block, '\n')
	if end < 0 {
		return nil, nil
	}
	return bytes.TrimSuffix(block[:end], []byte{'\r'}), block[end+1:]
}

// repairField reads a field line that parseField refuses, in place. A blank before
// the colon is taken out, as RFC 9112 §5.1 wants it of whoever passes an answer on.
// A control byte in a value becomes a blank, except those that some readers take for
// the end of a line or a text (CR, NUL; RFC 9110 §5.5), and in the framing, where
// some would read through it. A name that is none stays an error: the line may be
// one of the body, behind a head whose empty line is missing.
func repairField(line []byte) (Field, error) {
	colon := bytes.IndexByte(line, ':')
	switch {
	case isBlank(line[0]):
		return Field{}, ErrFold
	case colon < 0:
		return Field{}, ErrNoColon
	}
	name, value := trimEnd(line[:colon]), line[colon+1:]
	if !IsToken(name) {
		return Field{}, ErrFieldName
	}
	if !isFraming(name) {
		for i, c := range value {
			if isControl(c) && c != '\r' && c != 0 {
				value[i] = ' '
			}
		}
	}
	if hasControl(value) {
		return Field{}, ErrFieldValue
	}
	return Field{Name: name, Value: trimOWS(value)}, nil
}

// unfold makes the folded line that begins at start a part of the field line that
// begins at field, as RFC 9112 §5.2 has it. It is an error if there is no such
// field, if some would take the line for the end of the head, or if the framing has
// a part in it, which some would not see, or see where there is none.
func (r *Response) unfold(field, start int) error {
	line, _ := cutLine(r.raw[start:])
	content := trimOWS(line)
	if field < 0 || len(content) == 0 || isFraming(nameOf(r.raw[field:])) || isFraming(nameOf(content)) {
		return ErrFold
	}
	if r.raw[start-1] = ' '; !r.bareLF {
		r.raw[start-2] = ' '
	}
	for i := start; isBlank(r.raw[i]); i++ {
		r.raw[i] = ' '
	}
	return nil
}

// nameOf is what stands before the first colon of a line, without blanks.
func nameOf(line []byte) []byte {
	name, _, _ := bytes.Cut(line, []byte{':'})
	return trimOWS(name)
}

// isFraming names the fields that say where a body ends.
func isFraming(name []byte) bool {
	return EqualFold(name, "content-length") || EqualFold(name, "transfer-encoding")
}

func isBlank(c byte) bool { return c == ' ' || c == '\t' }

// hasBreak finds the bytes that some readers take for the end of a line or a text.
// No line holds a LF.
func hasBreak(b []byte) bool {
	return bytes.IndexByte(b, '\r') >= 0 || bytes.IndexByte(b, 0) >= 0
}
