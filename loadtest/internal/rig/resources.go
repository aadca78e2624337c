package rig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Resources are what a process holds, and what it has used since it started.
type Resources struct {
	Resident   int64 // bytes of memory, with the pages of the program
	Anonymous  int64 // bytes of Resident that no file backs
	Peak       int64 // the most that Resident has been
	CPU        time.Duration
	DiskWrites int64 // bytes, in whole pages; 0 on a file system in memory
}

// ReadResources asks /proc about a process. It fails if the process has ended, or off Linux.
func ReadResources(pid int) (r Resources, err error) {
	dir := fmt.Sprint("/proc/", pid)
	r.Resident, err = readNumber(dir+"/status", "VmRSS:")
	if err == nil {
		r.Anonymous, err = readNumber(dir+"/status", "RssAnon:")
	}
	if err != nil {
		return r, fmt.Errorf("process %d has ended, or this is not Linux: %w", pid, err)
	}
	r.Peak, _ = readNumber(dir+"/status", "VmHWM:")
	r.Peak <<= 10
	r.Resident <<= 10
	r.Anonymous <<= 10
	r.DiskWrites, _ = readNumber(dir+"/io", "write_bytes:")
	threads, _ := filepath.Glob(dir + "/task/*/schedstat")
	for _, file := range threads {
		ns, _ := readNumber(file, "") // The thread may just have ended.
		r.CPU += time.Duration(ns)
	}
	return r, nil
}

// readNumber returns the number that follows a label in a file.
func readNumber(file, label string) (n int64, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), label)
	_, err = fmt.Sscan(rest, &n)
	return n, err
}
