package proxy

import (
	"slices"
	"strconv"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"
)

// The test interleaves reconciles, writes by other clients and delayed watch events at random. In
// the end, the last reconcile must have read or written the latest version, no further reconcile
// may be needed, and the filter must hold no state.
func TestOwnWriteFilter_LosesNoOtherEvent(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var (
			e                    ownWriteFilter
			key                  types.NamespacedName
			stored, cached, base int // the resourceVersions in the API server, the cache and the last reconcile
			events               []int
			wrote                []string
			queued, running      bool
			owed                 bool // true if the last reconcile needs a follow-up reconcile
		)
		fill := func() {
			if cached < stored {
				// an informer that relists can skip versions
				cached = rapid.IntRange(cached+1, stored).Draw(t, "cached")
				events = append(events, cached)
			}
		}

		deliver := func() {
			if len(events) > 0 {
				queued = e.shouldEnqueue(key, strconv.Itoa(events[0])) || queued
				events = events[1:]
			}
		}

		turn := func() {
			if running {
				if owed = len(wrote) > 0 && rapid.Bool().Draw(t, "a step on a way"); owed {
					wrote = wrote[:len(wrote)-1]
				}
				queued, running = e.end(key, wrote) || queued, false
			} else if queued {
				e.begin(key)
				queued, running, base, wrote = false, true, cached, nil
			}
		}

		write := func() {
			if running && base == stored {
				stored++
				base, wrote = stored, append(wrote, strconv.Itoa(stored))
			}
		}

		wake := func() { queued = true }
		moves := []func(){turn, write, wake, fill, deliver, func() { stored++ }}
		for _, i := range rapid.SliceOfN(rapid.IntRange(0, len(moves)-1), 10, 30).Draw(t, "moves") {
			moves[i]()
		}

		for cached < stored || len(events) > 0 || queued || running {
			turn()
			fill()
			deliver()
		}

		if base != stored || owed || len(e.received)+len(e.expected) > 0 {
			t.Fatalf("version %d of %d was seen; a pass is owed: %t; remembered: %v, %v",
				base, stored, owed, e.received, e.expected)
		}
	})
}

func TestOwnWriteFilter_IgnoresOwnWritesWheneverTheyArrive(t *testing.T) {
	t.Parallel()
	own := []string{"7", "9"}
	for during := range len(own) + 1 {
		var e ownWriteFilter
		var key types.NamespacedName
		enqueues := func(version string) bool { return e.shouldEnqueue(key, version) }
		e.begin(key)
		if slices.ContainsFunc(own[:during], enqueues) || e.end(key, own) ||
			slices.ContainsFunc(own[during:], enqueues) {
			t.Errorf("with %d events during the pass another is asked for", during)
		}
	}
}
