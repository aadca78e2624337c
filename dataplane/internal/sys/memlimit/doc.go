// Package memlimit bounds the memory that the requests and connections of a node hold together.
package memlimit
