// Package timing holds promises about real time as benchmarks. On a busy machine anything can take
// long, so a test run ignores them. make bench finds the tests that call AtMost and runs them one
// at a time with BENCH=1.
package timing

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// Benchmarking reports whether make bench runs the test.
func Benchmarking() bool { return os.Getenv("BENCH") != "" }

// AtMost prints `bench <name>_ratio <took/bound>` and fails the test if took exceeds bound. It does
// nothing outside make bench. Call it directly in a test function, where make bench looks for it.
func AtMost(t testing.TB, name string, took, bound time.Duration) {
	t.Helper()
	if !Benchmarking() {
		return
	}
	fmt.Printf("bench %s_ratio %.3f\n", name, float64(took)/float64(bound))
	if took > bound {
		t.Errorf("%s took %s, and the bound is %s", name, took, bound)
	}
}
