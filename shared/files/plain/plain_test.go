package plain

import (
	"encoding/binary"
	"testing"
	"unicode/utf16"
)

func inUTF16(order binary.ByteOrder, s string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + s)) {
		b = append(b, 0, 0)
		order.PutUint16(b[len(b)-2:], unit)
	}
	return string(b)
}

func TestText(t *testing.T) {
	const text = "kéy: 日本 🔑\r\n"
	for _, saved := range []string{text, "\ufeff" + text, inUTF16(binary.LittleEndian, text), inUTF16(binary.BigEndian, text)} {
		if got, err := Text([]byte(saved)); string(got) != text || err != nil {
			t.Errorf("%q: %q", saved, got)
		}
	}
	for saved, want := range map[string]string{"": "", "\xff\xfe": "", "a\x00b\x00": "a\x00b\x00", "caf\xe9": "caf\xe9"} {
		if got, err := Text([]byte(saved)); string(got) != want || err != nil {
			t.Errorf("%q: %q, want %q", saved, got, want)
		}
	}
	for _, saved := range []string{"\xff\xfea", "\xfe\xff\x00ab", "\xff\xfe\x00\xd8"} {
		if got, err := Text([]byte(saved)); err == nil {
			t.Errorf("%q is cut short, but gives %q", saved, got)
		}
	}
}

func TestTrimAndQuoted(t *testing.T) {
	for s, want := range map[string]string{
		"key": "key", "\r\n\ufeff key one\t \u00a0\u200b\r\n": "key one", " \n": "", "\x00key": "\x00key",
	} {
		if got := Trim(s); got != want {
			t.Errorf("%q: %q, want %q", s, got, want)
		}
	}
	for s, want := range map[string]bool{`"key"`: true, "'key'": true, "“key”": true, "„key“": true, `""`: true, `"`: false, `"key'`: false, `ke"y"`: false, "": false, "“": false} {
		if got := Quoted(s); got != want {
			t.Errorf("%q: quoted %v", s, got)
		}
	}
}
