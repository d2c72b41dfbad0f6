package sitecert

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync"
	"time"

	"k8s.io/utils/clock"
	"k8s.io/utils/lru"
)

// failureTime is how long a failed search for missing intermediate certificates is not repeated
// through the same proxy.
const failureTime = 10 * time.Second

// searchKey identifies a search for missing intermediate certificates. It includes the leaf
// certificate and the principal (the client's identity), so that neither a site whose issuer URL is
// slow nor one principal's slow proxy holds up other searches.
type searchKey struct {
	leaf      [sha256.Size]byte
	issuer    issuerKey
	principal string
}

type failureKey struct {
	searchKey
	proxy string
}

// searches coordinates the searches for missing intermediate certificates. It lets one search for a
// chain run at a time, and remembers the searches that have failed. It is safe for concurrent use.
type searches struct {
	clock    clock.PassiveClock
	failures *lru.Cache
	// running maps the key of each search in progress to a channel, which is closed when that
	// search ends.
	running sync.Map
}

func newSearches(c clock.PassiveClock) *searches {
	return &searches{clock: c, failures: lru.New(maxRemembered)}
}

// begin blocks until no other search for key runs, or until ctx ends.
func (s *searches) begin(ctx context.Context, key searchKey) (end func(), err error) {
	own := make(chan struct{})
	for ctx.Err() == nil {
		entry, taken := s.running.LoadOrStore(key, own)
		if !taken {
			return func() {
				s.running.Delete(key)
				close(own)
			}, nil
		}

		other, _ := entry.(chan struct{})
		select {
		case <-other:
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// noteFailure records that a search for missing intermediates through proxy has failed, unless the
// search has ended because its client left.
func (s *searches) noteFailure(ctx context.Context, key searchKey, proxy string) {
	if !errors.Is(ctx.Err(), context.Canceled) {
		s.failures.Add(failureKey{key, proxy}, s.clock.Now())
	}
}

func (s *searches) failedRecently(key searchKey, proxy string) bool {
	entry, _ := s.failures.Get(failureKey{key, proxy})
	at, found := entry.(time.Time)
	return found && s.clock.Since(at) < failureTime
}
