package jsonrpc

import (
	"bytes"
	"encoding/json"
	"testing"
)

// Strings are scanned in words of eight bytes.
func TestEveryByteAtEveryPlaceOfAString(t *testing.T) {
	for _, filler := range []byte{' ', '!', '#', ']', 'n', 0xff} {
		for place := 1; place < 20; place++ {
			for c := range 256 {
				b := bytes.Repeat([]byte{filler}, 21)
				b[0], b[place], b[20] = '"', byte(c), '"'
				n, err := text(b)
				if whole := err == nil && n == len(b); whole != json.Valid(b) || (c == '"' && n != place+1) {
					t.Fatalf("%q: %d, %v", b, n, err)
				}
			}
		}
	}
}
