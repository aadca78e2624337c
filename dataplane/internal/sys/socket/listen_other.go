//go:build !linux

package socket

import "syscall"

// Control is for net.ListenConfig. It changes nothing here.
func Control(string, string, syscall.RawConn) error { return nil }
