package offheap

import "syscall"

// populateWrite is MADV_POPULATE_WRITE, which Linux has had since 5.14.
const populateWrite = 23

// Populate makes memory of Alloc resident with one system call, instead of a fault for each page.
// b begins at a page boundary, and keeps its contents.
func Populate(b []byte) {
	_ = syscall.Madvise(b, populateWrite) // After a failure the pages are faulted in as usual.
}
