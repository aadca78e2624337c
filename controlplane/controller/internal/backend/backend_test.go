package backend

import (
	"errors"
	"fmt"
	"testing"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/configstore"
)

// The API has a word for each error of the store.
func TestForeseen(t *testing.T) {
	for err, want := range map[error]error{
		configstore.ErrFull:       httpapi.ErrFull,
		kv.ErrTooLarge:            httpapi.ErrTooLarge,
		configstore.ErrUnknown:    httpapi.ErrUncertain,
		kv.ErrUnavailable:         httpapi.ErrUnavailable,
		configstore.ErrNone:       httpapi.ErrUnavailable,
		configstore.ErrNoRevision: httpapi.ErrUnknown,
	} {
		if got := foreseen(fmt.Errorf("more: %w", err)); !errors.Is(got, want) || !errors.Is(got, err) {
			t.Errorf("%v became %v", err, got)
		}
	}
	if foreseen(nil) != nil {
		t.Error("an error out of nothing")
	}
	if other := errors.New("other"); foreseen(other) != other {
		t.Error("an unforeseen error changed")
	}
}

// A write without a quorum is translated by the leadership check, and again by Update.
func TestUnavailableStoreIsReportedOnce(t *testing.T) {
	once := foreseen(kv.ErrUnavailable)
	twice := foreseen(once)
	if twice.Error() != once.Error() {
		t.Errorf("got %q, want %q", twice, once)
	}
}
