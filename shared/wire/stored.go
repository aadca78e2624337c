package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// ErrMisplaced is in the error of a message that names another key than the one at
// which it was found, or that was stored and is found on the way.
var ErrMisplaced = errors.New("the message key does not match its location")

// ErrUnnamed is in the error of a stored message that names no key, as the first
// release wrote them. Nothing else is wrong with the message, which is returned
// beside the error: whoever knows that nobody but that release can have written
// there may use it.
var ErrUnnamed = errors.New("the message has no key")

// Stored is a pointer to a message of this package, which can be given the name of
// its key.
type Stored[T any] interface {
	*T
	Message
	belongs(key string)
}

// place is how a stored message names a key.
func place(bucket, key string) string { return bucket + "/" + key }

// EncodeAt writes a message for a key of a bucket, and names the key in it.
func EncodeAt[T any, P Stored[T]](bucket, key string, m T) []byte {
	P(&m).belongs(place(bucket, key))
	return Encode(P(&m))
}

// DecodeAt reads the message at a key of a bucket. It refuses one that belongs
// elsewhere: a server can be made to write what it has stored at one key to another
// one. It never panics; the error says what is wrong.
func DecodeAt[T any, P Stored[T]](bucket, key string, data []byte) (T, error) {
	var m T
	if err := read(data, &m, json.Unmarshal, P(&m).head); err != nil {
		return *new(T), err
	}
	named := P(&m).head().Key
	P(&m).belongs("")
	switch named {
	case place(bucket, key):
		return m, nil
	case "":
		return m, fmt.Errorf("wire: a %T at %s: %w", m, place(bucket, key), ErrUnnamed)
	}
	return *new(T), fmt.Errorf("wire: stored %T has the key %.100q, but was found under %s: %w", m, named, place(bucket, key), ErrMisplaced)
}

// Name gives a stored message that names no key the name of the one at which it
// is. It reports false, and returns nothing, for anything else.
func Name(bucket, key string, data []byte) ([]byte, bool) {
	h, err := Decode[Head](data)
	if err != nil {
		return nil, false
	}
	head, err := json.Marshal(Head{V: h.V, Key: place(bucket, key)})
	rest, ok := bytes.CutPrefix(data, fmt.Appendf(nil, `{"v":%d,`, h.V))
	if err != nil || !ok {
		return nil, false
	}
	named := slices.Concat(head[:len(head)-1], []byte(","), rest)
	if json.Unmarshal(named, &h) != nil || h.Key != place(bucket, key) {
		return nil, false // it has a field of that name, which is empty
	}
	return named, true
}

// Named reports whether a stored message names a key.
func Named(data []byte) bool {
	_, err := Decode[Head](data)
	return errors.Is(err, ErrMisplaced)
}
