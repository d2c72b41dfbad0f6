package limiter

import (
	"slices"
	"testing"
	"time"
)

func TestEachLimiterRejectsForItsOwnTime(t *testing.T) {
	requests := []float64{0, 0, 0, 4, 10, 11}
	for _, c := range []struct {
		limiter Limiter
		want    []float64
	}{
		{TokenBucket(0.125, 1), []float64{0, 0, 8, 4, 0, 5}},
		{FixedWindow(0.2, 10, 0), []float64{0, 0, 10, 6, 0, 0}},
		{FixedWindow(0.2, 10, 11), []float64{0, 0, 11, 7, 1, 0}},
		{SlidingWindow(2, 10*time.Second), []float64{0, 0, 10, 6, 0, 0}},
		{StrictWindow(2, 10*time.Second), []float64{0, 0, 10, 6, 0, 9}},
		{Penalty(2, 5*time.Second), []float64{0, 0, 5, 5, 0, 0}},
		{WithBlock(SlidingWindow(2, time.Second), 11*time.Second), []float64{0, 0, 11, 7, 1, 0}},
		{WithGrowingBlock(SlidingWindow(2, time.Second), 5*time.Second, 12*time.Second), []float64{0, 0, 5, 10, 12, 12}},
	} {
		var got []float64
		for _, at := range requests {
			got = append(got, c.limiter.Take("a", 0, time.Unix(int64(at), 0)).Round(time.Millisecond).Seconds())
		}

		if !slices.Equal(got, c.want) || !c.limiter.Allows("b", time.Unix(11, 0)) {
			t.Errorf("%s: got %v, want %v and no effect on another key", c.limiter.Name, got, c.want)
		}
	}
}
