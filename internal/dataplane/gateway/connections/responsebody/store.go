// Package responsebody holds the bodies of responses back until they are complete, so that a request can
// be repeated if its body breaks off. It also says which bodies can be continued with Range instead.
package responsebody

import (
	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// MaxSize is the most bytes of one response body that are held in memory.
const MaxSize = 2 << 20

// Store holds response bodies in memory within a quota. It is safe for concurrent use.
type Store struct {
	Timeouts *Timeouts

	memory *fair.Quota
	clock  clock.PassiveClock
	log    logr.Logger
}

// NewStore returns an empty Store, which holds bodies only while memory has room.
func NewStore(memory *fair.Quota, c clock.PassiveClock, log logr.Logger) *Store {
	return &Store{Timeouts: &Timeouts{clock: c, shortened: map[string]shortHold{}}, memory: memory, clock: c, log: log}
}
