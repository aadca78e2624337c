//go:build !race

package credential

import "testing"

func TestAllocations(t *testing.T) {
	m := NewMask([]*Credential{compile(t, auths["header"].auth, canary)})
	text := []byte("https://api.test/v1/x?y=z%20z")
	if got := testing.AllocsPerRun(100, func() { m.Hide(text) }); got != 0 {
		t.Errorf("Hide allocates %v times, want 0", got)
	}
}
