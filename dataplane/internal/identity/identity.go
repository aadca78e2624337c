// Package identity finds out who sends a request, and takes the tokens out of it. Pure.
package identity

import (
	"crypto/sha256"
	"net/netip"
	"slices"
)

// Table knows callers by token and by address; C is what its user keeps of each. Once it is
// filled it is safe for simultaneous use.
type Table[C comparable] struct {
	tokens    map[[sha256.Size]byte]C
	addresses map[netip.Prefix]C
	lengths   []int // of the addresses' prefixes, ascending
}

// NewTable knows nobody yet.
func NewTable[C comparable]() *Table[C] {
	return &Table[C]{tokens: map[[sha256.Size]byte]C{}, addresses: map[netip.Prefix]C{}}
}

// SetToken says whose token has a hash. With the zero C it is taken out of requests and refused.
func (t *Table[C]) SetToken(hash [sha256.Size]byte, c C) { t.tokens[hash] = c }

// WithToken is the caller whose token has a hash, or the zero C.
func (t *Table[C]) WithToken(hash [sha256.Size]byte) C { return t.tokens[hash] }

// SetAddresses says whose a range is.
func (t *Table[C]) SetAddresses(prefix netip.Prefix, c C) {
	t.addresses[prefix.Masked()] = c
	if i, known := slices.BinarySearch(t.lengths, prefix.Bits()); !known {
		t.lengths = slices.Insert(t.lengths, i, prefix.Bits())
	}
}

// At is the caller with the narrowest range that has the address, or the zero C.
func (t *Table[C]) At(addr netip.Addr) (c C) {
	for _, bits := range slices.Backward(t.lengths) {
		if prefix, err := addr.Unmap().Prefix(bits); err == nil {
			if found, ok := t.addresses[prefix]; ok {
				return found
			}
		}
	}
	return c
}
