package transaction

import (
	"bytes"
	"encoding/binary"
	"math/big"
)

// The first byte of an item in RLP is one of these plus its size. Above maxShort, the size follows that byte.
const (
	rlpString = 0x80
	rlpList   = 0xc0
	maxShort  = 55
)

// maxFields exceeds the fields of every known type.
const maxFields = 16

// extent returns where the content of the first item begins and ends. That may be beyond the data.
func extent(data []byte) (start, end uint64) {
	size := uint64(data[0] % (rlpList - rlpString))
	switch {
	case data[0] < rlpString:
		return 0, 1
	case size <= maxShort:
		return 1, 1 + size
	}
	start, size = 1+size-maxShort, 0
	for _, b := range data[1:min(start, uint64(len(data)))] {
		size = min(size<<8|uint64(b), 1<<32)
	}
	return start, start + size
}

// items returns the first encoded items of a list. The last one may be cut off.
func items(list []byte) (found [][]byte) {
	if len(list) == 0 || list[0] < rlpList {
		return nil
	}
	at, end := extent(list)
	for end = min(end, uint64(len(list))); at < end && len(found) < maxFields; {
		_, size := extent(list[at:end])
		found = append(found, list[at:min(at+size, end)])
		at += size
	}
	return found
}

// number is nil unless the item is a whole number of at most so many bits.
func number(item []byte, bits uint64) *big.Int {
	start, end := extent(item)
	if item[0] >= rlpList || end != uint64(len(item)) || end-start > bits/8 {
		return nil
	}
	return new(big.Int).SetBytes(item[start:])
}

func appendNumber(dst []byte, n uint64) []byte {
	if n > 0 && n < rlpString {
		return append(dst, byte(n))
	}
	return append(appendHeader(dst, rlpString, len(bigEndian(n))), bigEndian(n)...)
}

func appendHeader(dst []byte, base byte, size int) []byte {
	if size <= maxShort {
		return append(dst, base+byte(size))
	}
	digits := bigEndian(uint64(size))
	return append(append(dst, base+maxShort+byte(len(digits))), digits...)
}

func bigEndian(n uint64) []byte { return bytes.TrimLeft(binary.BigEndian.AppendUint64(nil, n), "\x00") }
