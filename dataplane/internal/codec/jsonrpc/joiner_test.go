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
			if streamErr == nil && json.Valid(response) && (bytes.Count(got, []byte(`"a"`)) == 0 || bytes.Count(got, []byte(`"c"`)) == 0) {
				t.Fatalf("%s became %s, which lacks a call", response, got)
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

func TestOddElementsOfAResponse(t *testing.T) {
	const (
		first    = `{"id":0,"result":"A"}`
		throttle = `{"code":-32005,"message":"slow"}`
	)
	missing := string(noResponse)
	for _, row := range []struct {
		response     string
		wantA, wantC string
		suspect      bool
		streamed     bool // The Joiner gives the same.
	}{
		{`[` + first + `,` + throttle + `]`, `"A"`, throttle, false, true},
		{`[` + throttle + `,{"id":2,"result":"C"}]`, throttle, `"C"`, false, true},
		{`[{"id":null,"error":` + throttle + `},` + first + `]`, `"A"`, throttle, false, true},
		{`[{"error":` + throttle + `}]`, throttle, throttle, false, true},
		{throttle, throttle, throttle, false, false},
		{`[` + first + `]`, `"A"`, missing, false, true},
		{`[` + first + `,` + first + `]`, `"A"`, missing, false, true},
		{`[7,{"id":1,"result":"X"},{"id":"2","result":"X"},` + first + `]`, `"A"`, missing, true, true},
		{`[{"id":0,"error":` + throttle + `},` + first + `]`, `"A"`, throttle, false, false},
		{`[` + first + `,{"id":0,"result":"X"},{"id":2,"result":"C"}]`, missing, `"C"`, true, false},
	} {
		var b Batch
		if err := b.Parse([]byte(`[{"jsonrpc":"2.0","id":"a","method":"m"},{"jsonrpc":"2.0","id":"b","method":"m"},{"jsonrpc":"2.0","id":"c","method":"m"}]`)); err != nil {
			t.Fatal(err)
		}
		b.Calls[0].Asked, b.Calls[2].Asked, b.Own = true, true, true
		answers := []Answer{{}, {Result: []byte(`"stored"`)}, {}}
		check := func(joined []byte) {
			for id, want := range map[string]string{`"a"`: row.wantA, `"b"`: `"stored"`, `"c"`: row.wantC} {
				if r := byID(joined)[id]; string(r["result"])+string(r["error"]) != want {
					t.Errorf("%s became %s, want %s for %s", row.response, joined, want, id)
				}
			}
		}
		if row.streamed {
			joined, _ := io.ReadAll(b.NewJoiner(answers).Reader(iotest.OneByteReader(bytes.NewReader([]byte(row.response)))))
			check(bytes.Replace(joined, []byte("[7,"), []byte("["), 1))
		}
		_, _ = b.ParseAnswer([]byte(row.response), answers)
		if filled, suspect := b.FillGaps([]byte(row.response), answers); !filled || suspect != row.suspect {
			t.Errorf("%s: filled %v, suspect %v", row.response, filled, suspect)
		}
		check(b.AppendAnswers(nil, answers))
	}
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
