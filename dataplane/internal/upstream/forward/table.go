package forward

import (
	"strings"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// table finds the family of a field's name. Its patterns are sorted by two letters
// of theirs, so that a name is compared with few, whatever the number of families.
type table struct {
	first    [slots + 1]uint16 // patterns[first[s]:first[s+1]] are those of slot s
	patterns []pattern         // whole names before beginnings
	ends     []pattern
	lastOnes uint32 // a bit for each letter with which one of the ends ends
}

type pattern struct {
	text  string // lower case, without the star
	whole bool
	kind  kind
}

const slots = 2 << 10

// slotOf is made of the first two letters or, after "x-", the next two.
func slotOf(name []byte) int {
	vendor := 0
	if len(name) > 3 && name[1] == '-' && name[0]|0x20 == 'x' {
		name, vendor = name[2:], slots/2
	}
	return vendor | int(name[0]&31)<<5 | int(name[1]&31)
}

func newTable(families []family) *table {
	t := &table{}
	bySlot := make([][]pattern, slots)
	for _, whole := range []bool{true, false} {
		for _, f := range families {
			for name := range strings.FieldsSeq(f.names) {
				text, open := strings.CutSuffix(name, "*")
				if end, isEnd := strings.CutPrefix(name, "*"); isEnd && whole {
					t.ends = append(t.ends, pattern{text: end, kind: f.kind})
					t.lastOnes |= 1 << (end[len(end)-1] & 31)
				} else if !isEnd && open != whole {
					s := slotOf([]byte(text))
					bySlot[s] = append(bySlot[s], pattern{text, whole, f.kind})
				}
			}
		}
	}
	for s, patterns := range bySlot {
		t.patterns = append(t.patterns, patterns...)
		t.first[s+1] = uint16(len(t.patterns))
	}
	return t
}

func (t *table) find(name []byte) kind {
	if len(name) < 2 {
		return passes
	}
	s := slotOf(name)
	for i := t.first[s]; i < t.first[s+1]; i++ {
		p := &t.patterns[i]
		if n := len(p.text); (len(name) == n || len(name) > n && !p.whole) && http1.EqualFold(name[:n], p.text) {
			return p.kind
		}
	}
	if t.lastOnes>>(name[len(name)-1]&31)&1 != 0 {
		for _, p := range t.ends {
			if n := len(name) - len(p.text); n >= 0 && http1.EqualFold(name[n:], p.text) {
				return p.kind
			}
		}
	}
	return passes
}
