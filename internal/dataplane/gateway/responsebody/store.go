// Package responsebody holds the bodies of responses back until they are complete, so that a request can be repeated if its body breaks
// off. It also says which bodies can be continued with Range instead.
package responsebody

import (
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// MaxSize bounds what is held of one body.
	MaxSize = 2 << 20
	// LongestHold counts from the beginning of a try. Many clients wait only ten seconds for a byte.
	LongestHold = 8 * time.Second
	// timeoutMemory is for how long a client that has left shortens the holds of its principal.
	timeoutMemory = 10 * time.Minute
)

// Store is safe for concurrent use.
type Store struct {
	memory *fair.Quota
	clock  clock.PassiveClock
	log    logr.Logger

	mu        sync.Mutex
	shortened map[string]shortHold
}

type shortHold struct {
	hold  time.Duration
	until time.Time
}

// NewStore returns an empty Store, which holds bodies only while memory has room.
func NewStore(memory *fair.Quota, c clock.PassiveClock, log logr.Logger) *Store {
	return &Store{memory: memory, clock: c, log: log, shortened: map[string]shortHold{}}
}

// HoldTime returns how long after the beginning of its try a body of principal is passed on although it is still arriving.
func (s *Store) HoldTime(principal string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if short := s.shortened[principal]; short.until.After(s.clock.Now()) {
		return short.hold
	}
	delete(s.shortened, principal)
	return LongestHold
}

// ClientLeft notes that a client of principal has given up after waiting so long, while its body was held.
func (s *Store) ClientLeft(principal string, waited time.Duration) {
	hold := waited * 3 / 5
	if hold >= s.HoldTime(principal) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shortened[principal] = shortHold{hold: hold, until: s.clock.Now().Add(timeoutMemory)}
}
