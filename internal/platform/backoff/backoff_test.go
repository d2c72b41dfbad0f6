package backoff

import (
	"math"
	"testing"
	"time"
)

func TestDoubling_StartsAtFirstAndStopsAtLimit(t *testing.T) {
	for d, series := range map[Doubling][]time.Duration{
		{First: 3, Limit: 25}: {3, 6, 12, 24, 25, 25},
		{First: 3, Limit: 23}: {3, 6, 12, 23, 23},
		{First: 1, Limit: 4}:  {1, 2, 4, 4},
		{First: 5, Limit: 2}:  {2, 2},
	} {
		var previous time.Duration
		for n, want := range series {
			if after, next := d.After(n), d.Next(previous); after != want || next != want {
				t.Errorf("%+v: delay %d is %s by count and %s from the previous delay, want %s", d, n, after, next, want)
			}
			previous = want
		}
	}
}

func TestDoubling_AcceptsAnyCount(t *testing.T) {
	d := Doubling{First: time.Second, Limit: time.Hour}
	for n, want := range map[int]time.Duration{-1: time.Second, 34: time.Hour, 64: time.Hour, math.MaxInt: time.Hour} {
		if got := d.After(n); got != want {
			t.Errorf("After(%d) is %s, want %s", n, got, want)
		}
	}
}
