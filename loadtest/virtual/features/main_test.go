// Package features tests single features on whole clusters in virtual time. Every test runs inside e2e.Virtual.
package features

import (
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
