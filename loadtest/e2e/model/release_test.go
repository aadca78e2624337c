//go:build linux

package model

import "flag"

// make compat sets these flags.
var (
	currentBin = flag.String("current-bin", "", "the directory with the programs of this source; empty = build them")
	olderNode  = flag.String("older-node", "", "the program of the previous release, which the first two nodes then run")
)

// olderNodes is how many of the three nodes that a run starts with are of the release.
const olderNodes = 2
