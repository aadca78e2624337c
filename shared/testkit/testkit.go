// Package testkit has what the tests of all modules need. Its folders have the larger helpers.
package testkit

import "testing"

// Must ends the test if one of its steps has failed.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
