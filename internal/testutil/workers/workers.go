// Package workers has the loop with which tests and benchmarks fetch pages concurrently.
package workers

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// Each calls do for 0 to n-1 in so many goroutines, which are numbered from 0. It stops at the
// first error or when ctx ends, and returns the reason.
func Each(ctx context.Context, n, count int, do func(worker, i int) error) error {
	var next atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for worker := range count {
		group.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if ctx.Err() != nil {
					return ctx.Err()
				}
				if err := do(worker, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// Count is Each for pages that may be lost. It returns for how many fetch has reported true before
// ctx ended.
func Count(ctx context.Context, n, count int, fetch func(worker, i int) bool) int {
	var arrived atomic.Int64
	_ = Each(ctx, n, count, func(worker, i int) error { // Only ctx can end it early.
		if fetch(worker, i) {
			arrived.Add(1)
		}
		return nil
	})
	return int(arrived.Load())
}
