package sharedcache

import (
	"context"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func TestCompressedSecretsAreNotShared(t *testing.T) {
	packer, _ := zstd.NewWriter(nil)
	pack := func(text string) string { return string(packer.EncodeAll([]byte(text), nil)) }
	bodies := map[string]bool{pack("public"): true, pack("secret"): false, pack("public")[:8]: false}
	unpacker() // its channels must not belong to the bubble
	test(t, func(t *testing.T, s *stage) {
		for body, want := range bodies {
			s.Share(key(body), entry(body))
			s.Flush(context.Background())
			if shared := s.get(key(body))[0] != nil; shared != want {
				t.Errorf("%q: shared = %v", body, shared)
			}
		}
	})
}
