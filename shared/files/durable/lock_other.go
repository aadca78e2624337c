//go:build !unix

package durable

import "os"

// tryLock does nothing, because only Unix has a lock that ends with the process.
func tryLock(*os.File) (isHeldByAnother bool) { return false }

func release(*os.File) {}
