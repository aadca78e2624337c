package oneprocess

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"

	"apiproxy.internal/dataplane/node"
)

func TestOnlyACutOffIsNoFailure(t *testing.T) {
	cutOff := fmt.Errorf("%d %w: %w", 2, node.ErrCutOff, context.Canceled)
	for _, c := range []struct{ stop, want error }{
		{nil, nil},
		{errors.Join(errors.Join(cutOff), errors.Join(cutOff)), nil},
		{errors.Join(errors.Join(cutOff), syscall.ENOSPC), syscall.ENOSPC},
		{errors.Join(errors.Join(cutOff, syscall.ENOSPC)), syscall.ENOSPC},
		{syscall.EIO, syscall.EIO},
	} {
		got := withoutCutOff(c.stop)
		if !errors.Is(got, c.want) || errors.Is(got, node.ErrCutOff) {
			t.Errorf("%v: got %v, want %v", c.stop, got, c.want)
		}
	}
}
