package proxy

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

func TestCompressedBodiesTakeTurnsWhenMemoryIsShort(t *testing.T) {
	const callers = 6
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.NoCompression) // The node would compress it otherwise.
	_, _ = z.Write(bytes.Repeat([]byte("row\n"), 1<<18))
	_ = z.Close()
	b := newCachedBench(t, withKeyInQuery)
	b.answer(says(200, "Content-Encoding: gzip", packed.String()))
	memory := &b.proxy.memory
	memory.Size = int64(packed.Len()) * 3 / 2
	memory.Machine.Store(0)
	other := memlimit.Claim{Of: memory, Needed: true}
	if !other.Take(packed.Len()) {
		t.Fatal("no body fits")
	}
	var requests sync.WaitGroup
	var ended atomic.Int64
	for i := range callers {
		requests.Go(func() {
			defer ended.Add(1)
			if _, body := b.do(request(fmt.Sprint("GET /api/", i), "Accept-Encoding: gzip")); body != packed.String() {
				t.Errorf("%d bytes in place of the provider's %d", len(body), packed.Len())
			}
		})
	}
	for memory.Denials.Load() < callers && ended.Load() < callers {
		runtime.Gosched()
	}
	other.Release()
	requests.Wait()
}
