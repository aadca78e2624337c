// Package compat tests the promises of UPGRADING.md against the releases, which it builds
// from git. Its tests have the build tag compat; make compat runs them.
package compat
