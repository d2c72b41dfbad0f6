package proxylist_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

func TestParse_TimeIsLinear(t *testing.T) {
	tier.Full(t, "it parses 200,000 lines")
	lines := func(n int) (data []byte) {
		for i := range n {
			data = fmt.Appendf(data, "10.%d.%d.%d:8080:customer-%06d:secret-%06d\n",
				100+i/10000, 100+i/100%100, 100+i%100, i, i)
		}
		return data
	}

	sizes := []int{10_000, 100_000}
	lists, runs := [][]byte{lines(sizes[0]), lines(sizes[1])}, make([][]time.Duration, len(sizes))
	rounds := 1
	if timing.Benchmarking() {
		rounds = 15
	}

	// The sizes alternate and each sample parses as many lines, so that garbage collection and a
	// busy moment affect both alike.
	for range rounds {
		for i, data := range lists {
			repeats := sizes[1] / sizes[i]
			runtime.GC()
			start := time.Now()
			for range repeats {
				if got, err := proxylist.Parse(data, proxylist.Options{}); err != nil || len(got) != sizes[i] {
					t.Fatalf("got %d entries, %v; want %d", len(got), err, sizes[i])
				}
			}
			runs[i] = append(runs[i], time.Since(start)/time.Duration(repeats))
		}
	}

	median := func(d []time.Duration) time.Duration { return slices.Sorted(slices.Values(d))[len(d)/2] }
	timing.AtMost(t, "import_parse_10000_lines", median(runs[0]), time.Second)
	timing.AtMost(t, "import_parse_100000_lines", median(runs[1]), 12*median(runs[0]))
}
