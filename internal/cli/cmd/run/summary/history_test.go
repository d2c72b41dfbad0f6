package summary

import "testing"

func TestMedianFor_LeavesOutRunsWithoutAPage(t *testing.T) {
	run := func(pages int64) *Document {
		return &Document{Outcome: Succeeded, Inspected: true, Job: Job{CountedPages: pages}}
	}

	got := MedianFor(run(0), []*Document{run(0), run(300), run(0)})

	if got.Runs != 1 || got.CountedPages != 300 {
		t.Errorf("the median is %d pages in %d runs, want 300 in 1", got.CountedPages, got.Runs)
	}
}
