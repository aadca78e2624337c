package chatstream

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

var edits = map[string]string{
	` {"stream":true} `:                                        ` {"stream":true,"stream_options":{"include_usage":true}} `,
	`{"str\u0065am":true,"stream_options":null}`:               `{"str\u0065am":true,"stream_options":{"include_usage":true}}`,
	`{"stream_options":{ },"stream":true}`:                     `{"stream_options":{"include_usage":true},"stream":true}`,
	`{"stream":true,"stream_options":{"a":1}}`:                 `{"stream":true,"stream_options":{"include_usage":true,"a":1}}`,
	`{"stream":true,"stream_options":{"include_usage":false}}`: `{"stream":true,"stream_options":{"include_usage":true}}`,
	`{"stream":true,"stream_options":{"include_usage":true}}`:  "",
	`{"stream":true,"stream_options":7}`:                       "",
	`{"stream":true,"stream":false}`:                           "",
	`{"messages":[{"stream":true}]}`:                           "",
	`{"stream":true`:                                           "",
	`[{"stream":true}]`:                                        "",
	``:                                                         "",
}

func TestAskForUsage(t *testing.T) {
	for body, want := range edits {
		text := []byte(body)
		edit, needed := AskForUsage(text)
		if needed != (want != "") || (needed && string(edit.Apply(text)) != want) {
			t.Errorf("%s: got %+v, want %s", body, edit, want)
		}
	}
}

func FuzzAskForUsage(f *testing.F) {
	for body := range edits {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		text := []byte(body)
		edit, needed := AskForUsage(text)
		if !needed {
			return
		}
		text = edit.Apply(text)
		if _, again := AskForUsage(text); again || json.Valid(text) != json.Valid([]byte(body)) || string(edit.Undo(text)) != body {
			t.Errorf("%s: the edit %+v is wrong", body, edit)
		}
	})
}

func TestFilterRemovesOnlyTheUsageEvent(t *testing.T) {
	const usage = `"usage":{"total_tokens":3}`
	for event, passes := range map[string]bool{
		`data: {"choices":[],` + usage + "}\n\n":                               false,
		`data:{` + usage + "}\r\n\r\n":                                         false,
		`data: {"choices":[{"finish_reason":"stop"}],` + usage + "}\n\n":       true,
		`data: {"choices":[],"usage":null,"max_tokens":1}` + "\n\n":            true,
		`data: {"error":{"message":"overloaded"},` + usage + "}\n\n":           true,
		`data: {"a":"` + strings.Repeat("x", 2*maxHeld) + `"}` + "\n\n: a\n\n": true,
	} {
		const first, last = ": ping\n\n", "data: [DONE]"
		want := first + last
		if passes {
			want = first + event + last
		}
		for _, size := range []int{1, 2, 7, 4 << 10, 1 << 20} {
			var f Filter
			var got []byte
			for piece := range slices.Chunk([]byte(first+event+last), size) {
				got = append(got, f.Next(piece, false)...)
			}
			if !strings.HasPrefix(string(got), strings.TrimSuffix(want, last)) {
				t.Errorf("%.80q in pieces of %d: a complete event is held back", event, size)
			}
			got = append(got, f.Next(nil, true)...)
			if string(got) != want {
				t.Errorf("%.80q in pieces of %d: got %.200q", event, size, got)
			}
		}
	}
}
