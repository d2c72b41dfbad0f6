// Package tier assigns tests to the three test commands. A test that calls nothing here runs in all
// of them.
//
//	make test-quick   go test -short
//	make test         go test
//	make test-full    TEST_ALL=1 go test
package tier

import (
	"flag"
	"os"
	"testing"
)

// T is the part of testing.TB that skipping needs.
type T interface {
	Helper()
	Skipf(format string, args ...any)
}

// Quick reports whether this run is part of make test-quick. TestMain may call it.
func Quick() bool {
	if !flag.Parsed() {
		flag.Parse()
	}
	return testing.Short()
}

// All reports whether this run is part of make test-full. Suites use it to choose between a sample
// and every case.
func All() bool { return os.Getenv("TEST_ALL") != "" }

// Standard keeps a test out of make test-quick. It is for tests that need a control plane or a
// child process, or that wait out a real timeout.
func Standard(t T) {
	t.Helper()
	if Quick() {
		t.Skipf("runs in make test")
	}
}

// Full leaves a test to make test-full. reason says what makes it too slow for make test.
func Full(t T, reason string) {
	t.Helper()
	if !All() {
		t.Skipf("runs in make test-full: %s", reason)
	}
}
