package jsonrpc

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
)

// ErrAnswer is an answer that does not fit the calls.
var ErrAnswer = errors.New("jsonrpc: the provider's response does not match the calls: an id is wrong, missing or repeated")

// Answer is what is known of one call: a stored result, or what the provider
// answered.
type Answer struct {
	Result []byte // the result's value; nil for an error
	Error  []byte // the error's value, if the response holds nothing else
	Raw    []byte // the provider's whole object as it came, without white space around it; nil for a stored result

	id    []byte // in Raw
	plain bool   // Raw holds a version, an id and a result, and nothing else

	assigned bool // The error is from FillGaps, so it may be about another call.
}

// Plain reports whether the answer came as a result and nothing else, so that
// the result is all there is to store.
func (a *Answer) Plain() bool { return a.plain }

// IsEmpty reports whether nothing is known of the call.
func (a *Answer) IsEmpty() bool { return a.Raw == nil && a.Result == nil && a.Error == nil }

// Code is that of the error which the provider answered with; 200 for a result, like the
// status of an answer that is none.
func (a *Answer) Code() int { return code(a.Raw) }

// Code is that of an answer to a single call, or to a whole batch that was refused; 200
// if there is no error in it.
func Code(answer []byte) int {
	v, _, err := value(answer)
	if err != nil {
		return 200
	}
	return code(v)
}

func code(object []byte) int {
	code := lookup(lookup(object, "error"), "code")
	if n, err := strconv.Atoi(string(code)); err == nil {
		return n
	}
	return 200
}

// Clone is what the provider answered in memory of its own, for calls with other
// ids that ask the same.
func (a *Answer) Clone() Answer { return Answer{Raw: bytes.Clone(a.Raw)} }

// ParseAnswer reads the provider's answer to the calls that were Asked into the
// answers at their places; there is one for each call, and those are empty. ids
// that are not of a call, or come twice, are ErrAnswer; so is a call that is left
// without an answer. The other calls still get theirs: see FillGaps. A provider that refuses a batch as a whole answers with one
// error, see isRefusal: refused is true then, and no answer is filled in. Calls
// that are all notifications fit whatever comes.
func (b *Batch) ParseAnswer(body []byte, answers []Answer) (refused bool, err error) {
	expected := b.Expected()
	if expected == 0 {
		return false, nil
	}
	if !b.IsArray { // A large result is scanned only once.
		if a, place, ok := b.identify(bytes.Trim(body, " \t\r\n"), 0); ok {
			answers[place] = a
			return false, nil
		}
	}
	v, rest, err := value(body)
	if err != nil {
		return false, err
	}
	if len(skipSpace(rest)) > 0 {
		return false, ErrSyntax
	}
	switch {
	case v[0] == '{' && b.IsArray:
		if refusal := lookup(v, "error"); len(refusal) > 0 && refusal[0] == '{' && Anonymous(v) {
			return true, nil
		}
		// Some providers answer a batch of one without the array. If the caller wrote it, that passes as it is.
		if a, place, ok := b.identify(v, 0); ok && expected == 1 && (b.Own || len(b.Calls) > 1) {
			answers[place] = a
			return false, nil
		}
		return false, ErrAnswer
	case v[0] != '[' || !b.IsArray:
		return false, ErrAnswer
	case b.isRefusal(v, expected):
		return true, nil
	}
	var contested []int
	next := 0 // Most providers respond in order.
	Elements(v, func(one []byte) bool {
		a, place, ok := b.identify(one, next)
		if !ok {
			err = ErrAnswer
			return true
		}
		next = place + 1
		switch known := &answers[place]; {
		case known.Raw == nil:
			*known = a
			expected--
			return true
		case known.Result == nil && a.Result != nil:
			*known = a
		case a.Result != nil && !bytes.Equal(a.Result, known.Result):
			contested = append(contested, place)
		}
		err = ErrAnswer
		return true
	})
	for _, place := range contested { // One of the results belongs to another call.
		answers[place] = Answer{}
	}
	if expected != 0 {
		return false, ErrAnswer
	}
	return false, err
}

// isRefusal reports whether an array holds nothing but an error for the whole batch: its id is
// null, or that of the first of several calls.
func (b *Batch) isRefusal(array []byte, expected int) bool {
	one, rest, ok := element(inner(array))
	if !ok || len(skipSpace(rest)) > 0 {
		return false
	}
	refusal := lookup(one, "error")
	if len(refusal) == 0 || refusal[0] != '{' || string(lookup(refusal, "code")) == "3" { // a revert is about its call alone
		return false
	}
	if Anonymous(one) {
		return true
	}
	place, ok := b.find(lookup(one, "id"), 0)
	return ok && expected > 1 && place == slices.IndexFunc(b.Calls, func(c Call) bool { return c.Asked && c.ID != nil })
}

// AppendRefusal appends a response that ParseAnswer has found to be a refusal. In place of an id
// of ours it has that of the caller's first call, as if the whole batch had been sent.
func (b *Batch) AppendRefusal(dst, body []byte) []byte {
	one := parameter(bytes.TrimSpace(body), 1)
	if one == nil || Anonymous(one) {
		return append(dst, body...)
	}
	first := &b.Calls[slices.IndexFunc(b.Calls, func(c Call) bool { return c.ID != nil })]
	return append(first.AppendAnswer(append(dst, '['), &Answer{Raw: one}), ']')
}

// Result is the result in the response to a single call; nil if there is none.
func Result(body []byte) []byte {
	v, _, err := value(body)
	if err != nil {
		return nil
	}
	return lookup(v, "result")
}

// AskAll marks every call as Asked.
func (b *Batch) AskAll() {
	for i := range b.Calls {
		b.Calls[i].Asked = true
	}
}

// Expected is how many answers the provider owes to the calls that are Asked: one
// to each that is no notification.
func (b *Batch) Expected() (n int) {
	for i := range b.Calls {
		if b.Calls[i].Asked && b.Calls[i].ID != nil {
			n++
		}
	}
	return n
}

// identify reads a response, and finds the place of its call. The search begins at hint.
func (b *Batch) identify(v []byte, hint int) (a Answer, place int, ok bool) {
	a, err := parseAnswer(v)
	if err != nil {
		return a, 0, false
	}
	place, ok = b.find(a.id, hint)
	return a, place, ok
}

// parseAnswer also checks the syntax of the text, which has no space around it.
func parseAnswer(text []byte) (a Answer, err error) {
	a.Raw, a.plain = text, true
	var version, failure []byte
	for separator := byte('{'); len(text) > 0 && text[0] == separator; separator = ',' {
		key, v, rest, ok := pair(text[1:])
		if !ok {
			return a, ErrAnswer
		}
		text = skipSpace(rest)
		to := &a.Result
		switch string(key) {
		case "jsonrpc":
			to = &version
		case "id":
			to = &a.id
		case "result":
		case "error":
			to = &failure
		default:
			a.plain = false
			continue
		}
		if *to != nil {
			return a, ErrAnswer
		}
		*to = v
	}
	switch {
	case string(text) != "}":
		return a, ErrAnswer
	case failure != nil && !bytes.Equal(failure, null): // some send both, one of them null
		if a.plain {
			a.Error = failure
		}
		a.Result, a.plain = nil, false
	case a.Result == nil:
		return a, ErrAnswer
	}
	return a, nil
}

var null = []byte("null")

// find is the place of the call that an answer's id is of.
func (b *Batch) find(id []byte, hint int) (place int, ok bool) {
	if b.Own {
		place, err := strconv.Atoi(string(id)) // does not allocate: it does not keep it
		ok = err == nil && place >= 0 && place < len(b.Calls) && id[0] != '-' && b.Calls[place].Asked && b.Calls[place].ID != nil
		return place, ok
	}
	for i := range b.Calls {
		place = (hint + i) % len(b.Calls)
		if c := &b.Calls[place]; c.Asked && c.ID != nil && bytes.Equal(c.ID, id) {
			return place, true
		}
	}
	return 0, false
}

// Anonymous reports whether an answer names no call: it is one object with no id,
// or a null one, or no JSON and nothing that looks like an id.
func Anonymous(body []byte) bool {
	v, rest, err := value(body)
	if err != nil || len(skipSpace(rest)) > 0 || v[0] != '{' {
		return !bytes.Contains(body, []byte(`"id"`))
	}
	named := 0
	for inside := inner(v); ; {
		key, v, rest, ok := member(inside)
		if !ok {
			return named <= 1
		}
		if string(key) == "id" {
			if named++; !bytes.Equal(v, null) {
				return false
			}
		}
		inside = rest
	}
}

// AppendAnswer appends the answer to the call with the caller's id in it. A
// notification gets none.
func (c *Call) AppendAnswer(dst []byte, a *Answer) []byte {
	switch {
	case c.ID == nil:
		return dst
	case a.Raw == nil && a.Error != nil:
		dst = append(append(dst, `{"jsonrpc":"2.0","id":`...), c.ID...)
		dst = append(append(dst, `,"error":`...), a.Error...)
		return append(dst, '}')
	case a.Raw == nil:
		dst = append(append(dst, `{"jsonrpc":"2.0","id":`...), c.ID...)
		dst = append(append(dst, `,"result":`...), a.Result...)
		return append(dst, '}')
	case bytes.Equal(a.id, c.ID):
		return append(dst, a.Raw...)
	}
	// Not ours to take apart: only the id changes.
	dst = append(dst, '{')
	for inside, first := inner(a.Raw), true; ; first = false {
		key, v, rest, ok := member(inside)
		if !ok {
			return append(dst, '}')
		}
		inside = rest
		if string(key) == "id" {
			v = c.ID
		}
		if !first {
			dst = append(dst, ',')
		}
		dst = append(append(append(dst, '"'), key...), '"', ':')
		dst = append(dst, v...)
	}
}

// AppendAnswers appends the answer to the whole request, in the order of its
// calls. It is empty if all of them were notifications, as JSON-RPC wants it.
func (b *Batch) AppendAnswers(dst []byte, answers []Answer) []byte {
	if !b.IsArray {
		return b.Calls[0].AppendAnswer(dst, &answers[0])
	}
	start := len(dst)
	for i := range b.Calls {
		if b.Calls[i].ID == nil {
			continue
		}
		if len(dst) == start {
			dst = append(dst, '[')
		} else {
			dst = append(dst, ',')
		}
		dst = b.Calls[i].AppendAnswer(dst, &answers[i])
	}
	if len(dst) > start {
		dst = append(dst, ']')
	}
	return dst
}
