package freshness

import (
	"context"
	"slices"
	"time"

	"github.com/go-logr/logr"
)

const (
	// reportPoll is how often Report checks which caches have become stale or have recovered.
	reportPoll = time.Second
	// reminder is how often the log repeats a problem, with its latest cause.
	reminder = time.Minute
)

// Report logs each kind of object whose cache stays stale, and its recovery, until ctx ends. effect
// describes the work that the operator suspends while a kind is stale. A kind that the operator may
// not read is logged by its own watcher instead.
func (t *Tracker) Report(ctx context.Context, log logr.Logger, effect func(kind string) string) {
	poll := time.NewTicker(reportPoll)
	defer poll.Stop()

	logged := map[string]time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		}

		problems := t.Problems()
		for kind := range logged {
			if !slices.ContainsFunc(problems, func(p Problem) bool { return p.Kind == kind }) {
				delete(logged, kind)
				log.Info("objects of a kind are no longer stale", "kind", kind)
			}
		}
		for kind, p := range t.lastinglyStale() {
			if time.Since(logged[kind]) >= reminder {
				logged[kind] = time.Now()
				log.Error(p.Cause, "objects of a kind cannot be read from the API server",
					"kind", kind, "since", p.Since.UTC().Format(time.RFC3339), "effect", effect(kind))
			}
		}
	}
}
