package http1

import "encoding/hex"

// AppendUnescaped appends text without its percent-encoding. It leaves "+" and broken escapes as they are.
func AppendUnescaped(dst, text []byte) []byte { return appendUnescaped(dst, text, '+') }

// AppendQueryUnescaped is AppendUnescaped with "+" as a space.
func AppendQueryUnescaped(dst, text []byte) []byte { return appendUnescaped(dst, text, ' ') }

func appendUnescaped(dst, text []byte, plus byte) []byte {
	for i := 0; i < len(text); i++ {
		c := [1]byte{text[i]}
		if text[i] == '+' {
			c[0] = plus
		}
		if text[i] == '%' && i+2 < len(text) {
			_, err := hex.Decode(c[:], text[i+1:i+3])
			if err == nil {
				i += 2
			}
		}
		dst = append(dst, c[0])
	}
	return dst
}
