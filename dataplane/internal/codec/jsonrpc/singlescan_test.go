package jsonrpc

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// scanTwice is the reference for the response to a single call: it checks the syntax, and then reads the members.
func scanTwice(b *Batch, body []byte) (Answer, error) {
	v, rest, err := value(body)
	if err != nil {
		return Answer{}, err
	}
	if len(skipSpace(rest)) > 0 {
		return Answer{}, ErrSyntax
	}
	a, err := readMembers(v)
	if err != nil {
		return Answer{}, err
	}
	if _, ok := b.find(a.id, 0); !ok {
		return Answer{}, ErrAnswer
	}
	return a, nil
}

func readMembers(v []byte) (a Answer, err error) {
	if v[0] != '{' {
		return a, ErrAnswer
	}
	a.Raw, a.plain = v, true
	var version, failure []byte
	for inside := inner(v); ; {
		key, v, rest, ok := member(inside)
		if !ok {
			break
		}
		inside = rest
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

func compareScans(t *testing.T, body []byte) (isValid bool) {
	b := Batch{Calls: []Call{{ID: []byte("1"), Asked: true}}}
	want, wantErr := scanTwice(&b, body)
	got := make([]Answer, 1)
	if _, err := b.ParseAnswer(body, got); err != wantErr || !reflect.DeepEqual(got[0], want) {
		t.Fatalf("%q: got %+v, %v; want %+v, %v", body, got[0], err, want, wantErr)
	}
	return wantErr == nil
}

var singleResponses = []string{
	`{"jsonrpc":"2.0","id":1,"result":[{"a":"b\"c"},2.5e3,null]}`,
	` { "result" : null , "error" : {"code":-1} , "id" : 1 , "x" : true } `,
}

func TestSingleScanAgreesWithTwo(t *testing.T) {
	pieces := []string{"", " ", "\n", "\v", ",", ":", "{", "}", "[", "]", `"`, `\`, "1", `"id":1,`, `,"result":2`, `"error":null,`}
	random, valid := rand.New(rand.NewPCG(1, 2)), 0
	for i := range 50_000 {
		body := []byte(singleResponses[i%2])
		for range 1 + random.IntN(3) {
			at := random.IntN(len(body))
			body = slices.Replace(body, at, at+random.IntN(2), []byte(pieces[random.IntN(len(pieces))])...)
		}
		if compareScans(t, body) {
			valid++
		}
	}
	if valid < 1000 {
		t.Errorf("only %d responses were valid", valid)
	}
}

func FuzzSingleScan(f *testing.F) {
	for _, body := range singleResponses {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		compareScans(t, body[:min(len(body), 4000)]) // The single scan allows one more level of nesting.
	})
}
