package jsonrpc

import "testing"

func TestUnescape(t *testing.T) {
	for written, want := range map[string]string{
		`eth_\u0063all\/`: "eth_call/",
		`\ud83d\ude00`:    "😀",
		`\ud83d`:          "\ufffd",
		`\ud83d\u0041`:    "\ufffdA",
		"\xff\\n\xc3":     "\ufffd\n\ufffd",
		"\xff":            "\xff",
		`a\x`:             `a\x`,
		`a\u00`:           `a\u00`,
		`a\`:              `a\`,
		"\xff\\n\n":       "\xff\\n\n",
	} {
		if got := string(Unescape([]byte(written))); got != want {
			t.Errorf("%q becomes %q, want %q", written, got, want)
		}
	}
}
