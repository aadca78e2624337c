package jsonrpc

import (
	"bytes"
	"io"
	"strconv"
)

// Joiner does for a response that is too large to be held what ParseAnswer and AppendAnswers do for
// others: it puts the caller's ids in place of ours, and adds the stored results. Those come last,
// which JSON-RPC allows.
type Joiner struct {
	ids    [][]byte // the caller's, by place; nil if no response is expected, or no further one
	stored []byte   // the responses to the calls that were not sent, each behind a comma

	mayBeBare bool // One response is expected, which some providers send without the array.
	isBare    bool

	depth             int
	inString, escaped bool
	ended             bool
	name              []byte // the beginning of the last string
	inID              bool
	id                []byte // our id, as far as it has come
	joined            bool   // The provider has sent a response to some call.
	element           []byte // the beginning of the present element of the array
	failure           []byte // the first error without an id
}

// maxLooseError bounds an error without an id that the Joiner gives to the calls that are left, in bytes.
const maxLooseError = 1 << 10

// These are the depths of nesting in a response.
const inArray, inResponse = 1, 2

// maxOwnID bounds an id of ours with the white space around it, in bytes.
const maxOwnID = 64

// NewJoiner is for the response to AppendRequest. answers has the results of the calls that are not Asked.
func (b *Batch) NewJoiner(answers []Answer) *Joiner {
	j := &Joiner{ids: make([][]byte, len(b.Calls)), mayBeBare: b.Expected() == 1}
	for i := range b.Calls {
		if c := &b.Calls[i]; c.Asked {
			j.ids[i] = c.ID
		} else if c.ID != nil {
			j.stored = c.AppendAnswer(append(j.stored, ','), &answers[i])
		}
	}
	return j
}

// Append appends the next piece of the provider's response in the caller's form.
func (j *Joiner) Append(dst, piece []byte) (_ []byte, err error) {
	for _, c := range piece {
		if j.depth == 0 && c == '{' && j.mayBeBare && !j.ended {
			dst, j.depth, j.isBare = append(dst, '['), inArray, true
		}
		if j.depth > inArray && len(j.element) < maxLooseError {
			j.element = append(j.element, c)
		}
		switch {
		case j.inString:
			j.readString(c)
		case j.inID && c != ',' && c != '}':
			j.id = append(j.id, c)
			if len(j.id) > maxOwnID {
				return dst, ErrAnswer
			}
			continue
		default:
			if dst, err = j.readToken(dst, c); err != nil {
				return dst, err
			}
		}
		dst = append(dst, c)
		if j.isBare && j.depth == inArray {
			j.isBare = false
			if dst, err = j.Append(dst, []byte{']'}); err != nil {
				return dst, err
			}
		}
	}
	return dst, nil
}

func (j *Joiner) readString(c byte) {
	j.inString = j.escaped || c != '"'
	j.escaped = !j.escaped && c == '\\'
	if j.inString && len(j.name) <= len("id") {
		j.name = append(j.name, c)
	}
}

// readToken takes a byte outside of strings, and appends what has to come before it.
func (j *Joiner) readToken(dst []byte, c byte) ([]byte, error) {
	if j.inID {
		id := j.callersID()
		if id == nil {
			return dst, ErrAnswer
		}
		dst = append(dst, id...)
	}
	switch {
	case c == ' ', c == '\t', c == '\r', c == '\n':
	case j.ended, j.depth == 0 && c != '[':
		return dst, ErrAnswer
	case c == '"':
		j.inString, j.name = true, j.name[:0]
	case c == ':':
		j.inID = j.depth == inResponse && string(j.name) == "id"
	case c == '[', c == '{':
		if j.depth == inArray {
			j.element = append(j.element[:0], c)
		}
		j.depth++
	case c == ']' && j.depth == inArray:
		if !j.joined && j.failure == nil {
			return dst, ErrAnswer
		}
		j.ended = true
		dst = append(j.appendGaps(dst), j.stored...)
	case c == ']', c == '}':
		j.depth--
		if j.depth == inArray && j.failure == nil && OtherErrorForm(j.element) != nil {
			j.failure = bytes.Clone(errorObject(j.element))
		}
	}
	return dst, nil
}

// appendGaps appends an error for each call that has no response, each behind a comma.
func (j *Joiner) appendGaps(dst []byte) []byte {
	gap := Answer{Error: noResponse}
	if j.failure != nil {
		gap.Error = j.failure
	}
	for _, id := range j.ids {
		if id != nil {
			call := Call{ID: id}
			dst = call.AppendAnswer(append(dst, ','), &gap)
		}
	}
	return dst
}

// callersID ends an id. One that is not of a call, or has come before, becomes null. It returns nil for
// an id that is not valid JSON.
func (j *Joiner) callersID() (id []byte) {
	ours := bytes.TrimSpace(j.id)
	j.inID, j.id = false, j.id[:0]
	if _, rest, err := value(ours); err != nil || len(rest) > 0 {
		return nil
	}
	place, err := strconv.ParseUint(string(ours), 10, 31)
	if err != nil || int(place) >= len(j.ids) || j.ids[place] == nil {
		return null
	}
	id, j.ids[place], j.joined = j.ids[place], nil, true
	return id
}

// Reader reads the joined response. One that is malformed or fits no call ends with an error, so that the
// caller never takes it for complete.
func (j *Joiner) Reader(response io.Reader) io.Reader {
	return &joinedReader{Joiner: j, from: response}
}

type joinedReader struct {
	*Joiner
	from   io.Reader
	buffer []byte
	unread []byte // in buffer
	err    error
}

func (r *joinedReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		r.fill(p)
	}
	if len(r.unread) == 0 {
		return 0, r.err
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *joinedReader) fill(scratch []byte) {
	n, readErr := r.from.Read(scratch)
	r.buffer, r.err = r.Append(r.buffer[:0], scratch[:n])
	r.unread = r.buffer
	switch {
	case r.err != nil:
	case readErr == io.EOF && !r.ended:
		r.err = ErrAnswer
	default:
		r.err = readErr
	}
}
