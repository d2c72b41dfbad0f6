package summary

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Job is the part of a Document about the job of its run.
type Job struct {
	Name string `json:"name"`
	// CountedPages is what --min-pages is compared with.
	CountedPages int64 `json:"countedPages"`
	// Median is zero if the job has had no good run.
	Median            Median             `json:"median,omitzero"`
	RejectedResponses []RejectedResponse `json:"rejectedResponses,omitempty"`
}

// RejectedResponse names the file with the first response of a host that had one kind of rejection.
type RejectedResponse struct {
	Host   string `json:"host"`
	Kind   string `json:"kind"`
	Status int    `json:"status"`
	File   string `json:"file"`
}

// Median has the median of each figure in the earlier runs of a job that have succeeded.
type Median struct {
	Runs         int     `json:"runs"`
	CountedPages int64   `json:"countedPages"`
	Lost         int64   `json:"lost"`
	Rejections   int64   `json:"rejections"`
	Seconds      float64 `json:"seconds"`
	Cost         string  `json:"cost"`
}

// MedianFor returns the Median of those earlier runs with which d can be compared.
func MedianFor(d *Document, earlier []*Document) Median {
	good := slices.DeleteFunc(slices.Clone(earlier), func(e *Document) bool {
		hasNoPage := e.Inspected && e.Job.CountedPages == 0
		return e.Outcome != Succeeded || e.Incomplete || hasNoPage || e.Inspected != d.Inspected
	})
	if len(good) == 0 {
		return Median{}
	}

	return Median{
		Runs:         len(good),
		CountedPages: median(good, func(e *Document) int64 { return e.Job.CountedPages }),
		Lost:         median(good, func(e *Document) int64 { return e.Lost.Count }),
		Rejections:   median(good, func(e *Document) int64 { return e.Counts.Rejections }),
		Seconds:      median(good, (*Document).Took).Round(time.Millisecond).Seconds(),
		Cost:         median(good, func(e *Document) money.Amount { return amountOf(e.Cost) }).String(),
	}
}

func median[N ~int64](runs []*Document, figure func(*Document) N) N {
	var sorted []N
	for _, d := range runs {
		sorted = append(sorted, figure(d))
	}
	slices.Sort(sorted)
	low, high := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	return low + (high-low)/2
}

// amountOf returns 0 for a cost that somebody has edited into nonsense.
func amountOf(cost string) money.Amount {
	amount, _ := money.Parse(cmp.Or(cost, "0"))
	return amount
}

// Took returns how long the run has lasted. It is 0 if the run has not ended.
func (d *Document) Took() time.Duration { return max(d.EndedAt.Sub(d.StartedAt), 0) }

// BriefCost returns the cost as people read it.
func (d *Document) BriefCost() string { return amountOf(d.Cost).Brief() }

// Comparison returns the line that compares the run with its job's Median. took is the run's time.
func (d *Document) Comparison(took time.Duration) string {
	m := d.Job.Median
	if m.Runs == 0 {
		return "the job " + d.Job.Name + " has no good run to compare with yet"
	}

	line := fmt.Sprintf("this run (and the median of %s): ", output.Counted(m.Runs, "good run", "good runs"))
	if d.Inspected {
		line += fmt.Sprintf("%s (%d), %d lost (%d), %s (%d), ",
			output.Counted(int(d.Job.CountedPages), "page", "pages"), m.CountedPages, d.Lost.Count, m.Lost,
			output.Counted(int(d.Counts.Rejections), "rejection", "rejections"), m.Rejections)
	}
	usual := time.Duration(m.Seconds * float64(time.Second))
	line += fmt.Sprintf("%s (%s)", took.Round(time.Second), usual.Round(time.Second))
	if cost, usual := amountOf(d.Cost), amountOf(m.Cost); cost > 0 || usual > 0 {
		line += fmt.Sprintf(", a cost of %s (%s)", cost.Brief(), usual.Brief())
	}
	return line
}
