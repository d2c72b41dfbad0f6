// Package harness holds the code that the benchmarks share: figures and their bounds, child
// processes, and a lightweight HTTP client.
package harness

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/workers"
)

// Main runs a benchmark until it ends or is interrupted, and exits with 1 if it returns an error.
func Main(run func(context.Context) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// MainInSandbox is Main for a benchmark that needs a sandbox throughout.
func MainInSandbox(run func(context.Context, *Sandbox) error) {
	Main(func(ctx context.Context) error { return InSandbox(func(s *Sandbox) error { return run(ctx, s) }) })
}

// Note tells the user what is happening, on standard error.
func Note(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "# %s: %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// Longer returns n, or three times that with BENCH_FULL=1.
func Longer[T int | time.Duration](n T) T {
	if os.Getenv("BENCH_FULL") == "1" {
		return 3 * n
	}
	return n
}

// Each calls do for 0 to n-1 in count goroutines. It stops at the first error, and returns it.
func Each(ctx context.Context, n, count int, do func(i int) error) error {
	return workers.Each(ctx, n, count, func(_, i int) error { return do(i) })
}

// Wait reports whether d has passed before ctx ended.
func Wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
