//go:build !linux && !darwin

package node

// bootClock stands still while the machine sleeps: a node that wakes up may use
// what it held, once.
func bootClock() int64 {
	_, mono := readClocks()
	return mono
}
