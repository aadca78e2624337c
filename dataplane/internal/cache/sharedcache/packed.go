package sharedcache

import (
	"bytes"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// maxUnpacked bounds what is decompressed to be searched; a larger body is not shared.
const maxUnpacked = 32 << 20

var (
	zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}
	unpacker  = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxUnpacked)) // the options are valid
		return d
	})
)

// leaksPacked finds secrets in large results, which are stored compressed.
func (c *Cache) leaksPacked(body []byte) bool {
	if !bytes.HasPrefix(body, zstdMagic) {
		return false
	}
	plain, err := unpacker().DecodeAll(body, nil)
	return err != nil || c.options.Leaks(plain)
}
