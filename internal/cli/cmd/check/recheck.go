package check

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// A vendor can limit the connections of a whole account, and a resolver its queries, so a check can
// cause failures itself. Entries that have failed in the same way are therefore probed again, a few
// at a time, for as long as that changes their results.

// smallestBatch is a number of connections that every vendor should allow.
const smallestBatch = 4

// outcome is equal for entries whose probes have ended in the same way.
func (e *entry) outcome() string { return strings.ReplaceAll(e.probe.Message, e.Address(), "") }

// suspects groups the failures that the load of the check may have caused by their outcome.
func suspects(entries []*entry) (groups map[string][]*entry, total int) {
	alive := map[string]bool{}
	for _, e := range passing(entries) {
		alive[e.Address()] = true
	}

	groups = map[string][]*entry{}
	for _, e := range entries {
		// Repeating a timeout is slow, so it needs a sign that the server is only busy.
		isSilent := e.probe.Reason == v1alpha1.ReasonTimeout && !alive[e.Address()]
		if e.probe.OK || isSilent {
			continue
		}
		groups[e.outcome()] = append(groups[e.outcome()], e)
		total++
	}
	return groups, total
}

func (c *checker) recheck(ctx context.Context, entries []*entry) {
	if min(len(entries), c.concurrency) <= smallestBatch {
		return
	}

	groups, total := suspects(entries)
	bar := newProgress(c.notes, "Confirming failures", total)
	defer bar.erase()

	for outcome, group := range groups {
		// Dead entries often stand together in a list, and must not fill the first batch.
		rand.Shuffle(len(group), func(i, j int) { group[i], group[j] = group[j], group[i] })
		c.recheckGroup(ctx, outcome, group, bar)
	}
}

// recheckGroup doubles its batches while all results change, and halves them otherwise. Only the
// smallest batch confirms a failure.
func (c *checker) recheckGroup(ctx context.Context, outcome string, queue []*entry, bar *progress) {
	for size := smallestBatch; len(queue) > 0; {
		before := len(queue)
		batch := queue[:min(size, len(queue))]
		queue = queue[len(batch):]
		c.each(ctx, batch, func(e *entry) { c.probe(ctx, e) })

		unchanged := slices.DeleteFunc(slices.Clone(batch), func(e *entry) bool { return e.outcome() != outcome })
		switch {
		case len(unchanged) == 0:
			size *= 2
		case size > smallestBatch:
			size /= 2
			queue = append(queue, unchanged...)
		case len(unchanged) == len(batch): // The load was not the cause.
			queue = nil
		}
		bar.add(before - len(queue))
	}
}
