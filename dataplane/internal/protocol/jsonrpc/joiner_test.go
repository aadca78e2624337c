package jsonrpc

import (
	"bytes"
	"encoding/json"
	"io"
	"reflect"
	"testing"
	"testing/iotest"
)

// A response that is joined as it passes has the same content as one that is joined in memory.
func FuzzJoiner(f *testing.F) {
	for _, response := range []string{
		`[{"jsonrpc":"2.0","id":0,"result":1},{"jsonrpc":"2.0","id":2,"result":{"id":7,"x":["id","\"id\":0,\\"]}}]`,
		` [ {"result":"id", "id" : 2 } , {"error":{"code":3,"id":0},"id":0,"idle":1} ] `,
		`[{"id":0,"result":1}]`, `[{"id":0,"result":1},{"id":0,"result":1}]`, `[{"id":0,"result":1},{"id":2,"result":1}`, `[]`, `{"id":0}`,
	} {
		f.Add([]byte(response))
	}
	f.Fuzz(func(t *testing.T, response []byte) {
		var b Batch
		if err := b.Parse([]byte(`[{"jsonrpc":"2.0","id":"a","method":"m"},{"jsonrpc":"2.0","id":"b","method":"m"},{"jsonrpc":"2.0","id":"c","method":"m"}]`)); err != nil {
			t.Fatal(err)
		}
		b.Calls[0].Asked, b.Calls[2].Asked, b.Own = true, true, true
		answers := []Answer{{}, {Result: []byte(`"stored"`)}, {}}
		got, streamErr := io.ReadAll(b.NewJoiner(answers).Reader(iotest.OneByteReader(bytes.NewReader(response))))
		if refused, err := b.ParseAnswer(response, answers); refused || err != nil {
			if streamErr == nil && json.Valid(response) && bytes.Count(response, []byte(`"id"`)) < 2 {
				t.Fatalf("%s lacks a call, and is taken for complete", response)
			}
			return
		}
		if bytes.Count(response, []byte(" ")) > maxOwnID/2 {
			return
		}
		if want := b.AppendAnswers(nil, answers); streamErr != nil || !reflect.DeepEqual(byID(got), byID(want)) {
			t.Fatalf("got %s (%v), want %s", got, streamErr, want)
		}
	})
}

func byID(batch []byte) map[string]map[string]json.RawMessage {
	var responses []map[string]json.RawMessage
	_ = json.Unmarshal(batch, &responses)
	all := map[string]map[string]json.RawMessage{}
	for _, r := range responses {
		all[string(r["id"])] = r
	}
	return all
}
