// Package tier is the cache that the nodes share, as far as that is a matter of plain
// values: where something lies in it, how an answer is written down so that another
// node can judge and serve it, and which answers a purge has made invalid. What may be
// stored and served is decided by package cache, as it is for a node's own copies.
//
// Everything that is read there is doubted. It may be cut, of another format, or a lie
// of a node that has the cluster's secret: whatever does not fit is as if it were not
// there.
package tier

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"
)

// Store is the memory that the nodes share: NATS or Redis. Its methods are safe for
// simultaneous use. They return when ctx ends, or later if a connection attempt or a blocked
// write holds up their client library, so no request may call them on its own goroutine.
type Store interface {
	// Get reads what lies at the keys, in their order; nil where there is nothing. The
	// values are the caller's. Without keys it finds out whether the store is there.
	Get(ctx context.Context, keys []Key) ([][]byte, error)
	// GetAndClaim is Get, and in the same round trip puts Asking for ClaimTime at those of the
	// claims that are Free. A claim that the store refuses is not won, and is no error.
	GetAndClaim(ctx context.Context, keys, claims []Key) (values [][]byte, won []bool, err error)
	// Put writes records, each in place of what is there. Whoever can read a claim can
	// read the answers before it.
	Put(ctx context.Context, records []Record) error
	// Claim puts Asking at a key for ClaimTime unless somebody else is asking, or has
	// found out that the answer cannot be shared. It returns what was there before, and, if
	// that was not Free, what lies at the FailureKey: whoever waits for the end of the claim
	// learns of a failure by the difference.
	Claim(ctx context.Context, key Key) (before Claim, failure []byte, err error)
	// Send delivers messages in order to the node with that id, or to AllNodes, which may
	// include this one. A node that is not connected misses them.
	Send(ctx context.Context, to string, messages [][]byte) error
	// Listen receives what is sent to id or to AllNodes. It is called once, before the other
	// methods; receive must return soon. subscribed is called whenever the subscription begins or
	// returns, because messages may have been missed until then.
	Listen(id string, receive func(message []byte), subscribed func())
	// Close ends the connection. What is under way ends with an error.
	Close()
}

// AllNodes addresses every node; see Store.Send.
const AllNodes = "all"

// Record is something to be put.
type Record struct {
	Key   Key
	Value []byte
	Keep  time.Duration // how long it may be of use, from 1 ms to MaxKeep; a store may keep it for longer
}

// Pushed has the encoded entries that other nodes have sent for one key.
type Pushed struct {
	Values [][]byte // Other requests read them too.
	Whole  bool     // They leave the inbox, so all of their items must be adopted.
	Now    int64    // the node's clock, after their arrival
	Wall   time.Time
}

// MaxKeep bounds how long anything is kept.
const MaxKeep = 24 * time.Hour

// Key is where a record lies: a hash, of which nothing can be read. Two things may have
// the same, so that what is found says itself what it is.
type Key [16]byte

// String is the key in hexadecimal.
func (k Key) String() string { return hex.EncodeToString(k[:]) }

// IsClaim tells stores that keep claims, and what belongs to them, apart, because they end
// so soon.
func (k Key) IsClaim() bool { return k[0]&claimKind != 0 }

// The kinds of keys, in their first two bits.
const (
	answerKind = iota << 6
	changeKind
	claimKind
	failureKind
	kindMask = 3 << 6
)

// keyOf is for something of the provider at origin.
func keyOf(kind byte, origin string, of []byte) (k Key) {
	var room [512]byte
	text := append(append(append(room[:0], origin...), 0), of...)
	sum := sha256.Sum256(text)
	copy(k[:], sum[:])
	k[0] = k[0]&^kindMask | kind
	return k
}

// AnswerKey is where the answer to a request lies. key is that under which requests
// wait for each other: it has everything by which they may differ.
func AnswerKey(origin string, key []byte) Key { return keyOf(answerKind, origin, key) }

// ChangeKey is where the last change of a resource lies.
func ChangeKey(origin string, resource []byte) Key { return keyOf(changeKind, origin, resource) }

// ClaimKey is where the claim for an answer lies.
func ClaimKey(answer Key) Key {
	answer[0] = answer[0]&^kindMask | claimKind
	return answer
}

// FailureKey is where the last Failure of that question lies, see ClaimKey.
func FailureKey(answer Key) Key {
	answer[0] = answer[0]&^kindMask | failureKind
	return answer
}

// Claim says what is known of a question to a provider.
type Claim byte

// The claims. A store writes them as one byte.
const (
	Free   Claim = 0   // nobody is asking, as far as is known
	Asking Claim = 'a' // somebody is
	Ended  Claim = 'e' // somebody was a moment ago: the answer may be there by now
	Failed Claim = 'f' // somebody was, and the provider failed: whoever claims the key tries once more
	Alone  Claim = 'x' // the answer cannot be shared: everybody asks for himself
)

// ClaimTime is how long a claim holds. Who is still asking renews it in time, so that it
// ends soon after its node has died.
const ClaimTime = time.Second

// ParseClaim reads what lies at a ClaimKey; nil is Free. What cannot be read is Alone.
func ParseClaim(value []byte) Claim {
	if len(value) == 0 {
		return Free
	}
	if c := Claim(value[0]); len(value) == 1 && (c == Asking || c == Ended || c == Failed) {
		return c
	}
	return Alone
}

// Bytes is a claim as it is stored.
func (c Claim) Bytes() []byte { return []byte{byte(c)} }

// IsMine reports whether whoever claimed the key, and found this there, is asking now.
func (c Claim) IsMine() bool { return c == Free || c == Ended || c == Failed }
