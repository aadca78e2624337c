package logfile

import (
	"testing"
)

func TestAppendString(t *testing.T) {
	for _, row := range []struct{ in, want string }{
		{"", `""`},
		{"/zerion/v1/wallets", `"/zerion/v1/wallets"`},
		// What RFC 8259 §7 asks to be escaped.
		{`say "hi" \o/`, `"say \"hi\" \\o/"`},
		{"\b\f\n\r\t", `"\b\f\n\r\t"`},
		{"\x00\x1b[31m", `"\u0000\u001b[31m"`},
		// Nothing more: no HTML escaping.
		{"<a>&\x7f", "\"<a>&\x7f\""},
		// UTF-8 as it is, a real U+FFFD included.
		{"钱包 é 🙂 \ufffd", "\"钱包 é 🙂 \ufffd\""},
		// One replacement for each byte that is none.
		{"a\xffb\xc3", "\"a\ufffdb\ufffd\""},
		// Half a surrogate pair, an overlong slash.
		{"\xed\xa0\x80\xc0\xaf", "\"\ufffd\ufffd\ufffd\ufffd\ufffd\""},
		// What follows such a byte is still escaped, so it cannot forge a line.
		{"\xff\"\n\x1b", "\"\ufffd" + `\"\n\u001b"`},
	} {
		if got := string(AppendString(nil, row.in)); got != row.want {
			t.Errorf("%q becomes %s, want %s", row.in, got, row.want)
		}
		if got := string(AppendString([]byte("x:"), []byte(row.in))); got != "x:"+row.want {
			t.Errorf("bytes %q become %s, want x:%s", row.in, got, row.want)
		}
	}
}
