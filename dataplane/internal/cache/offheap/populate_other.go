//go:build !linux

package offheap

// Populate does nothing here: each page becomes resident when it is touched.
func Populate([]byte) {}
