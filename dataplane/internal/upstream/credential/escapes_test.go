package credential

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// leaksByteByByte is the reference for Leaks.
func leaksByteByByte(m *Mask, text []byte) bool {
	plain := bytes.Clone(text)
	for range maxEscapes + 1 {
		if _, end := m.find(plain, 0); end > 0 {
			return true
		}
		n := 0
		for i := 0; i < len(plain); {
			size := unescape(plain[i:], plain[n:n])
			n += size.written
			i += size.read
		}
		plain = plain[:n]
	}
	return false
}

const searchedKey = "s3cret/key+of ours"

func compareSearches(t *testing.T, m *Mask, text string) (leaks bool) {
	leaks = leaksByteByByte(m, []byte(text))
	if m.Leaks([]byte(text)) != leaks {
		t.Fatalf("%q: want %t", text, leaks)
	}
	return leaks
}

func TestSearchAgreesWithTheReference(t *testing.T) {
	m, random := NewMask(nil, searchedKey), rand.New(rand.NewPCG(1, 2))
	filler := func() string {
		return strings.Repeat("x", random.IntN(1100)) + []string{"", "%", `\`, "%5B", `\u00`, "%2", `\\`}[random.IntN(7)]
	}
	found := map[bool]int{}
	for range 5000 {
		key := searchedKey
		for range random.IntN(maxEscapes + 3) {
			var escaped []byte
			for _, c := range []byte(key) {
				escaped = fmt.Appendf(escaped, []string{"%c", "%c", "%c", "%c", "%%%02X", `\u%04x`}[random.IntN(6)], c)
			}
			key = string(escaped)
		}
		found[compareSearches(t, m, filler()+filler()+key+filler())]++
	}
	if min(found[true], found[false]) < 500 {
		t.Errorf("the texts are one-sided: %v", found)
	}
}

func TestOneEscapeAnywhereInAKey(t *testing.T) {
	m, filler := NewMask(nil, searchedKey), strings.Repeat("x", 512)
	for i, c := range searchedKey {
		for _, escape := range []string{"%%%02X", "%%2525%02X", `\U0000005cU0000005cU%08x`} {
			if text := filler + searchedKey[:i] + fmt.Sprintf(escape, c) + searchedKey[i+1:] + filler; !compareSearches(t, m, text) {
				t.Errorf("%s at %d is not found", escape, i)
			}
		}
	}
}

func FuzzSearch(f *testing.F) {
	m := NewMask(nil, searchedKey)
	f.Add(uint16(510), `s3cr\u0065t%252Fkey+of%20ours`)
	f.Fuzz(func(t *testing.T, before uint16, text string) {
		compareSearches(t, m, strings.Repeat("x", int(before%3000))+text)
	})
}
