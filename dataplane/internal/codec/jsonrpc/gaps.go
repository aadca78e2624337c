package jsonrpc

import (
	"bytes"
	"slices"
)

// The response to a batch may have elements that belong to no call, such as an error without an id.
// The other elements were paid for, so the caller gets them, and an error for each call that is left.

// noResponse is the error of a call for which the provider has sent neither a response nor an error.
var noResponse = []byte(`{"code":-32603,"message":"the provider's response to the batch has no usable element for this call; the call may have been executed"}`)

// IsMissing reports whether the error is the proxy's own, because the provider has sent none.
func (a *Answer) IsMissing() bool { return bytes.Equal(lookup(a.Raw, "error"), noResponse) }

var codeName = []byte(`"code"`)

// MayHaveError is a quick test for an error of any form in a response.
func MayHaveError(body []byte) bool { return bytes.Contains(body, codeName) }

// errorObject returns the error in a response, or the value itself if it is an error without a
// response around it. It is nil for other values.
func errorObject(v []byte) []byte {
	if failure := lookup(v, "error"); len(failure) > 0 && failure[0] == '{' {
		return failure
	}
	if lookup(v, "code") != nil && lookup(v, "message") != nil && lookup(v, "result") == nil {
		return v
	}
	return nil
}

func errorResponse(failure []byte) []byte {
	return slices.Concat([]byte(`{"jsonrpc":"2.0","id":null,"error":`), failure, []byte("}"))
}

// OtherErrorForm converts an error without an id: a bare error object becomes a response with a null
// id, and the reverse. It returns nil for other texts.
func OtherErrorForm(text []byte) []byte {
	v, _, err := value(text)
	if err != nil {
		return nil
	}
	switch failure := errorObject(v); {
	case failure == nil, !Anonymous(v):
		return nil
	case len(failure) == len(v):
		return errorResponse(v)
	default:
		return failure
	}
}

// FillGaps follows a ParseAnswer that has failed or found a refusal. It gives an error to each call
// that has no response, and reports whether answers can then replace the body. If the body has a result
// that fits no call, the ids of the other results may be wrong too: suspect says not to store them.
//
// With the caller's own ids, only errors without an id are assigned. The caller may understand other
// elements, such as one whose id the provider has spelled differently.
func (b *Batch) FillGaps(body []byte, answers []Answer) (filled, suspect bool) {
	v, rest, err := value(body)
	if err != nil || len(skipSpace(rest)) > 0 || !b.IsArray || (!b.Own && !b.Distinct()) {
		return false, false
	}
	failures, suspect := b.unplaced(v, answers)
	var gaps []int
	for i := range b.Calls {
		if b.Calls[i].Asked && b.Calls[i].ID != nil && answers[i].Raw == nil {
			gaps = append(gaps, i)
		}
	}
	if !b.Own && suspect {
		return false, true
	}
	if failures == nil && (!b.Own || len(gaps) == b.Expected()) {
		return false, suspect
	}
	for n, place := range gaps {
		failure := noResponse
		if len(failures) == len(gaps) {
			failure = failures[n]
		} else if failures != nil {
			failure = failures[0]
		}
		answers[place] = Answer{Raw: errorResponse(failure), assigned: true}
	}
	return true, suspect
}

// unplaced lists the errors in a response that are not about one call, and reports whether there are
// other elements that no call has got.
func (b *Batch) unplaced(response []byte, answers []Answer) (failures [][]byte, others bool) {
	if failure := errorObject(response); failure != nil && Anonymous(response) {
		return [][]byte{failure}, false
	}
	if response[0] == '[' && b.isRefusal(response, b.Expected()) {
		return [][]byte{errorObject(parameter(response, 1))}, false
	}
	next := 0
	Elements(response, func(one []byte) bool {
		place, named := b.find(lookup(one, "id"), next)
		if named {
			next = place + 1
		}
		switch failure := errorObject(one); {
		case named && bytes.Equal(answers[place].Raw, one):
		case failure != nil && (b.Own || Anonymous(one)):
			failures = append(failures, failure)
		default:
			others = true
		}
		return true
	})
	return failures, others
}
