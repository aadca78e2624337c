// Package transaction reads the nonce and the sender of a signed Ethereum transaction. It does not
// validate: the upstream decides whether a transaction is accepted.
package transaction

import (
	"bytes"

	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"golang.org/x/crypto/sha3"
)

// Transaction is what decides a sender's next nonce.
type Transaction struct {
	Nonce  uint64
	Sender []byte // the address; nil if the type is unknown or the signature cannot be read
}

// signedFields is the number of fields before the signature: for a legacy transaction, and for those of
// EIP-2930, EIP-1559, EIP-4844 and EIP-7702.
var signedFields = map[string]int{"": 6, "\x01": 8, "\x02": 9, "\x03": 11, "\x04": 10}

// zkSync is the type of ZKsync's transactions, which begin with the nonce and not with the chain id.
const zkSync = "\x71"

// Parse reads a transaction, of which the end may be missing. It reports false if there is no nonce.
func Parse(raw []byte) (tx Transaction, ok bool) {
	var kind string
	if len(raw) > 0 && raw[0] < rlpString {
		kind, raw = string(raw[:1]), raw[1:]
	}
	fields := items(raw)
	if kind == "\x03" && len(fields) > 0 && fields[0][0] >= rlpList { // The blobs follow the signed list.
		fields = items(fields[0])
	}
	place := 1
	if kind == "" || kind == zkSync {
		place = 0
	}
	if len(fields) <= place {
		return tx, false
	}
	nonce := number(fields[place], 64)
	if nonce == nil {
		return tx, false
	}
	tx.Nonce = nonce.Uint64()
	if n, isKnown := signedFields[kind]; isKnown && len(fields) == n+3 {
		tx.Sender = recoverSender(kind, bytes.Join(fields[:n], nil), fields[n:])
	}
	return tx, true
}

// recoverSender returns the address that has signed the encoded fields, or nil.
func recoverSender(kind string, signed []byte, signature [][]byte) []byte {
	v, r, s := number(signature[0], 64), number(signature[1], 256), number(signature[2], 256)
	if v == nil || r == nil || s == nil {
		return nil
	}
	parity := v.Uint64()
	switch {
	case kind == "" && parity >= 35: // EIP-155: v has the chain id, which is signed with two empty fields.
		signed = append(appendNumber(signed, (parity-35)/2), rlpString, rlpString)
		parity = (parity - 35) % 2
	case kind == "":
		parity -= 27
	}
	if parity > 1 {
		return nil
	}
	compact := [65]byte{27 + byte(parity)}
	r.FillBytes(compact[1:33])
	s.FillBytes(compact[33:])
	key, _, err := ecdsa.RecoverCompact(compact[:], keccak(append(appendHeader([]byte(kind), rlpList, len(signed)), signed...)))
	if err != nil {
		return nil
	}
	return keccak(key.SerializeUncompressed()[1:])[12:]
}

func keccak(data []byte) []byte {
	h := sha3.NewLegacyKeccak256()
	_, _ = h.Write(data) // It cannot fail.
	return h.Sum(nil)
}
