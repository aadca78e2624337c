package broker

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
)

// testListSince checks that only changes are read, and all keys whenever the position is in doubt.
func testListSince(t *testing.T, bucket *Bucket) {
	t.Helper()
	const keys = 12
	ctx := within(t)
	check := func(when string, since kv.Position, want int) kv.Position {
		t.Helper()
		entries, next, err := bucket.ListSince(ctx, since)
		if err != nil || len(entries) != want {
			t.Fatalf("%s: %d entries, want %d; %v", when, len(entries), want, err)
		}
		return next
	}
	for i := range keys {
		must(bucket.Put(ctx, fmt.Sprint("w", i), []byte("1")))
	}
	first := check("no position", kv.Position{}, keys)
	check("no write", first, 0)
	must(bucket.Put(ctx, "w3", []byte("2")))
	must(bucket.Put(ctx, "w5", []byte("2")))
	second := check("two writes", first, 2)
	check("no further write", second, 0)
	check("a lost write with the same sequence", kv.Position{Seq: first.Seq, Time: first.Time.Add(-time.Second)}, keys)
	check("a lost write with a later sequence", kv.Position{Seq: second.Seq + 1, Time: second.Time}, keys)
	if err := bucket.Purge(ctx, "w11", 0); err != nil {
		t.Fatal(err)
	}
	check("a removed write", first, keys-1)
	for i := range keys {
		if err := bucket.Purge(ctx, fmt.Sprint("w", i), 0); err != nil {
			t.Fatal(err)
		}
	}
}
