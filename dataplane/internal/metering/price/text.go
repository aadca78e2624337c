package price

// A run of base64 counts as a medium from minMedium bytes on. Providers bill a picture by its
// pixels, at about a thousand tokens, so in a request it counts as at most mediumBytes of text.
const (
	minMedium   = 256
	mediumBytes = 4096
)

// textCounter tells text from encoded media in bytes that arrive in pieces. A JSON escape counts
// about as much as the character that it stands for. The zero value has counted nothing.
type textCounter struct {
	text, media int64  // bytes before the current run; each medium has at most mediumBytes
	run         int64  // bytes of the current run of characters that base64 has
	encoded     bool   // the run has a capital letter or follows dataMark
	escape      int    // bytes of the current escape that have been read
	last        uint64 // the last eight bytes
}

// dataMark is ";base64,", which precedes the content of a data URL.
const dataMark = 0x3b_62_61_73_65_36_34_2c

func (t *textCounter) add(piece []byte) {
	for _, c := range piece {
		t.last = t.last<<8 | uint64(c)
		switch {
		case t.escape > 0:
			t.addEscaped(c)
		case c == '\\':
			t.escape = 1
		case base64Class[c] != 0:
			t.run++
			t.encoded = t.encoded || base64Class[c] == capital
		default:
			t.endRun()
			t.text++
			t.encoded = t.last == dataMark
		}
	}
}

// addEscaped continues a run across the escapes that encoders put into base64: line breaks, \/
// and \u002B. Other escapes end it, because a text may consist of nothing else.
func (t *textCounter) addEscaped(c byte) {
	switch {
	case t.escape == 1 && c == 'u', t.escape == 2 && c == '0':
		t.escape++
		return
	case t.escape == 1 && (c == '/' || c == 'n' || c == 'r'), t.escape == 3 && c == '0':
		t.run++
	case t.escape == 2:
		t.endRun()
	default:
		t.endRun()
		t.text++
	}
	t.escape = 0
}

func (t *textCounter) endRun() {
	t.text, t.media = t.totals()
	t.run, t.encoded = 0, false
}

// totals are the bytes of text, and the bytes that the media count as.
func (t *textCounter) totals() (text, media int64) {
	if t.encoded && t.run >= minMedium {
		return t.text, t.media + min(t.run, mediumBytes)
	}
	return t.text + t.run, t.media
}

const capital = 2

// base64Class is not 0 for the characters of both alphabets of base64.
var base64Class = func() (class [256]uint8) {
	for _, c := range "abcdefghijklmnopqrstuvwxyz0123456789+/=-_" {
		class[c] = 1
	}
	for c := 'A'; c <= 'Z'; c++ {
		class[c] = capital
	}
	return class
}()
