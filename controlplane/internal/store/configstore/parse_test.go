package configstore

import (
	"testing"

	"apiproxy.internal/controlplane/internal/kv/kvtest"
	"apiproxy.internal/shared/wire"
)

func TestAnUnchangedTextIsParsedOnce(t *testing.T) {
	h := newHarness(t)
	h.must("1")
	first, _ := h.Current(ctx)
	first.Config.Revision = 9
	h.expect(1, "1")
	if again, _ := h.Copied(); again.Config.RateLimit.PerIP != first.Config.RateLimit.PerIP {
		t.Error("the text was parsed again")
	}
}

func TestTheParsedDocumentFollowsTheBucket(t *testing.T) {
	h := newHarness(t)
	h.must("1")
	h.expect(1, "1")

	successor := &harness{t: t, bucket: h.bucket, dir: t.TempDir()}
	successor.restart()
	successor.must("2")
	h.expect(2, "2")

	if _, err := h.restore(1); err != nil {
		t.Fatal(err)
	}
	h.expect(3, "1")

	// A restored backup can have another document under the same number.
	backup := &harness{t: t, bucket: &kvtest.Memory{}, dir: t.TempDir()}
	backup.restart()
	backup.AtLeast(2)
	backup.must("4")
	e, err := backup.bucket.Get(ctx, wire.ConfigKey)
	if err == nil {
		_, err = h.bucket.Put(ctx, wire.ConfigKey, e.Value)
	}
	if err != nil {
		t.Fatal(err)
	}
	h.expect(3, "4")
}
