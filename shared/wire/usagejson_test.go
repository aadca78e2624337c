package wire

import (
	"encoding/json"
	"testing"
)

func FuzzUsageIsReadAsByTheLibrary(f *testing.F) {
	for _, text := range []string{
		`{"p":"a","a":"a/b","plan":"","r":3,"n":1,"c":2,"d":3,"s":4,"m":5,"caller":"(proxy)"}`,
		`{"name":"eth_call","n":1}`, `{"p":"a,","a":":","u":1}`, `{"p":"a,","a":"b"}`, `{"p":"\u00e9"}`, `{"p": "a" , "n":1 }`, `{"p":null}`, `{"n":"1"}`,
		`{"n":1e3}`, `{"n":99999999999999999999}`, `{"P":"a"}`, `{"p":{"x":1,"n":2}}`, `{"p":["a"]}`, `{}`, `null`, "{\"p\":\"\xff\"}",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		type fields Usage
		var got, want Usage
		err, wantErr := json.Unmarshal(text, &got), json.Unmarshal(text, (*fields)(&want))
		if got != want || (err == nil) != (wantErr == nil) {
			t.Errorf("%s: %+v (%v), want %+v (%v)", text, got, err, want, wantErr)
		}
	})
}
