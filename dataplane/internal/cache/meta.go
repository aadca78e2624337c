package cache

import (
	"encoding/binary"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// Meta is what the rules remember of a stored answer. Spans and instants are
// nanoseconds of the node's clock.
type Meta struct {
	Status     int
	Stored     int64 // when the answer was received or, later, validated
	InitialAge int64 // its age at that moment (RFC 9111 §4.2.3)
	Lifetime   int64 // the age up to which it is fresh (§4.2.1)

	WhileRevalidate int64 // how far beyond Lifetime a copy may be used while it is asked about (RFC 5861 §3)
	IfError         int64 // the same, when the provider fails (§4); absent (-1) if the answer does not say

	NoCache        bool // only after a successful validation (§5.2.2.4)
	MustRevalidate bool // never stale (§5.2.2.2, §5.2.2.8, §5.2.2.10)
	Immutable      bool // RFC 8246
	// ForEveryone says that requests with an Authorization that the provider
	// sees may be answered too (§3.5).
	ForEveryone bool
	// Outdated says that the node may have missed a write to the resource. The copy then only
	// stands in for the provider, as a stale one does.
	Outdated bool

	Stamp Stamp
}

// Stamp ties the result of a call to a block, see package chain, or a response to the refreshes
// before it, see turn.RefreshRule; zero = none.
type Stamp [4]uint64

// stampMark begins a stamp in a head. Releases without stamps read it as a field that is too long,
// and so do not adopt an entry whose lifetime they would overrate.
const (
	stampMark = "\xff\xff\xff\xff\xff\x0f"
	stampSize = len(stampMark) + 8*len(Stamp{})
)

// metaSize is the length of a Meta in a stored head, in bytes.
const metaSize = 44

// fieldSizes is the length of the two numbers before each stored field.
const fieldSizes = 6

const (
	flagNoCache = 1 << iota
	flagMustRevalidate
	flagImmutable
	flagForEveryone
	flagStamp
	flagOutdated
)

// AppendHead appends what is stored before the body: the meta data and the fields as
// they go to a client. A name is shorter than 64 KiB, as a whole head is.
func AppendHead(dst []byte, m *Meta, fields []http1.Field) []byte {
	var flags uint16
	set := func(flag uint16, on bool) {
		if on {
			flags |= flag
		}
	}
	set(flagNoCache, m.NoCache)
	set(flagMustRevalidate, m.MustRevalidate)
	set(flagImmutable, m.Immutable)
	set(flagForEveryone, m.ForEveryone)
	set(flagOutdated, m.Outdated)
	set(flagStamp, m.Stamp != Stamp{})
	little := binary.LittleEndian
	dst = little.AppendUint16(dst, uint16(m.Status))
	dst = little.AppendUint16(dst, flags)
	for _, n := range [...]int64{m.Stored, m.InitialAge, m.Lifetime, m.WhileRevalidate, m.IfError} {
		dst = little.AppendUint64(dst, uint64(n))
	}
	if flags&flagStamp != 0 {
		dst = append(dst, stampMark...)
		for _, n := range m.Stamp {
			dst = little.AppendUint64(dst, n)
		}
	}
	for _, f := range fields {
		// With lengths, because lines would have to be parsed anew at every hit.
		dst = little.AppendUint16(dst, uint16(len(f.Name)))
		dst = little.AppendUint32(dst, uint32(len(f.Value)))
		dst = append(append(dst, f.Name...), f.Value...)
	}
	return dst
}

// StoredFields appends the fields of a stored block, which they point into.
func StoredFields(dst []http1.Field, block []byte) []http1.Field {
	little := binary.LittleEndian
	for len(block) >= fieldSizes {
		name := int(little.Uint16(block))
		end := name + int(little.Uint32(block[2:]))
		block = block[fieldSizes:]
		if end > len(block) {
			break
		}
		dst = append(dst, http1.Field{Name: block[:name:name], Value: block[name:end:end]})
		block = block[end:]
	}
	return dst
}

// ParseHead reads a head of AppendHead. The slices point into it; block is for
// StoredFields.
func ParseHead(head []byte) (m Meta, block []byte, ok bool) {
	if len(head) < metaSize {
		return m, nil, false
	}
	little := binary.LittleEndian
	flags := little.Uint16(head[2:])
	at := func(i int) int64 { return int64(little.Uint64(head[4+8*i:])) }
	m = Meta{
		Status: int(little.Uint16(head)),
		Stored: at(0), InitialAge: at(1), Lifetime: at(2), WhileRevalidate: at(3), IfError: at(4),
		NoCache:        flags&flagNoCache != 0,
		MustRevalidate: flags&flagMustRevalidate != 0,
		Immutable:      flags&flagImmutable != 0,
		ForEveryone:    flags&flagForEveryone != 0,
		Outdated:       flags&flagOutdated != 0,
	}
	if block = head[metaSize:]; flags&flagStamp == 0 {
		return m, block, true
	}
	if len(block) < stampSize {
		return m, nil, false
	}
	for i := range m.Stamp {
		m.Stamp[i] = little.Uint64(block[len(stampMark)+8*i:])
	}
	return m, block[stampSize:], true
}

// Outdate sets Meta.Outdated in a head of AppendHead.
func Outdate(head []byte) {
	little := binary.LittleEndian
	little.PutUint16(head[2:], little.Uint16(head[2:])|flagOutdated)
}

// ReadAt is when the provider has read the data, at the earliest.
func (m *Meta) ReadAt() int64 { return m.Stored - m.InitialAge }
