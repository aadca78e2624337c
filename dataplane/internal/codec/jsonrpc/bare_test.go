package jsonrpc

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestBareResponseToABatchOfOneIsJoined(t *testing.T) {
	const stored = `{"jsonrpc":"2.0","id":"a","result":1}`
	for _, outcome := range []string{`"result":{"id":[2]}`, `"error":{"code":-32602}`} {
		var b Batch
		if err := b.Parse([]byte(`[{"jsonrpc":"2.0","id":"a","method":"m"},{"jsonrpc":"2.0","id":"b","method":"m"}]`)); err != nil {
			t.Fatal(err)
		}
		b.Own, b.Calls[1].Asked = true, true
		response, own := `{"id":1,`+outcome+`}`, `{"id":"b",`+outcome+`}`
		answers := []Answer{{Result: []byte("1")}, {}}
		streamed, err := io.ReadAll(b.NewJoiner(answers).Reader(iotest.OneByteReader(strings.NewReader(response))))
		if err != nil || string(streamed) != "["+own+","+stored+"]" {
			t.Errorf("streamed: %s, %v", streamed, err)
		}
		b.Own = false // The part of a split batch has the caller's ids.
		if _, err = b.ParseAnswer([]byte(own), make([]Answer, 2)); err != nil {
			t.Errorf("as a part: %v", err)
		}
		b.Own = true
		_, err = b.ParseAnswer([]byte(response), answers)
		if held := b.AppendAnswers(nil, answers); err != nil || string(held) != "["+stored+","+own+"]" {
			t.Errorf("held: %s, %v", held, err)
		}
	}
}
