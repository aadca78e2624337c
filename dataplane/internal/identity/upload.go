package identity

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
)

// Google's Python SDK sends the bytes of an upload without any key, because the provider takes the
// upload's address as proof. So the node signs that address for the token that began the upload.
// The signature is no token: it is valid for this one path and query, while that token is.

// uploadMark begins the last parameter of a signed address. The token's hash and the signature follow.
const uploadMark = "&proxy_upload="

// AppendUploadSignature appends the parameter that signs target, a path with a query, for the token
// of the request. It appends nothing if the request has none. secret must be the same on all nodes.
func (s *Search[C]) AppendUploadSignature(dst, secret, target []byte) []byte {
	path, query, hasQuery := bytes.Cut(target, []byte("?"))
	if s.hash == [sha256.Size]byte{} || !hasQuery || len(secret) == 0 {
		return dst
	}
	dst = hex.AppendEncode(append(dst, uploadMark...), s.hash[:])
	return hex.AppendEncode(dst, uploadSignature(secret, s.hash[:], path, query))
}

// TakeUploadSignature follows Take, and returns the query without a signature. If that is valid and
// the request has no token, the token for which it was made counts as found.
func (s *Search[C]) TakeUploadSignature(secret, path, query []byte) []byte {
	query, text, signed := bytes.Cut(query, []byte(uploadMark))
	if !signed || len(s.Found) > 0 || len(secret) == 0 {
		return query
	}
	raw, err := hex.AppendDecode(nil, text)
	if err != nil || len(raw) != 2*sha256.Size {
		return query
	}
	hash, signature := raw[:sha256.Size], raw[sha256.Size:]
	var nobody C
	holder := s.table.tokens[[sha256.Size]byte(hash)]
	if holder != nobody && hmac.Equal(signature, uploadSignature(secret, hash, path, query)) {
		s.Found = append(s.Found, holder)
	}
	return query
}

func uploadSignature(secret, hash, path, query []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	for _, part := range [][]byte{[]byte(uploadMark), hash, path, []byte("?"), query} {
		_, _ = mac.Write(part) // A hash takes every byte.
	}
	return mac.Sum(nil)
}
