package proxy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Share is a limit that is given either as an absolute number or as a percentage of a total.
type Share struct {
	n       int
	percent bool
}

// ParseShare parses a number such as "3" or a percentage such as "10%". A number must be at least
// 1, and a percentage from 1 to 100.
func ParseShare(text string) (Share, error) {
	digits, percent := strings.CutSuffix(text, "%")
	n, err := strconv.Atoi(digits)
	if err != nil || n < 1 || (percent && n > 100) {
		return Share{}, fmt.Errorf("%q: must be a number of at least 1, or a percentage from 1%% to 100%%", text)
	}
	return Share{n: n, percent: percent}, nil
}

// Of returns the limit for a total of whole. A percentage is rounded down, but yields at least 1.
func (s Share) Of(whole int) int {
	if !s.percent {
		return s.n
	}
	return max(1, whole*s.n/100)
}

// claimTTL is how long an in-memory claim on a slot counts while the cached Proxy status does not
// show the slot. It is far longer than any watch delay. It is finite because a user may have erased
// the status, and then the slot would never appear.
const claimTTL = 10 * time.Minute

// budget limits concurrent replacements by handing out a fixed number of slots per provider and
// namespace. A Proxy holds its slot in its status, which reaches the fleet cache some time after
// the write. Until then the budget keeps an in-memory claim, so that concurrent reconciles cannot
// exceed the limit.
type budget struct {
	mu     sync.Mutex
	claims map[types.NamespacedName]claim
}

type claim struct {
	scope fleet.Scope
	until time.Time
}

// take claims a slot for the Proxy key if fewer than limit slots are held. Otherwise it returns the
// names of the Proxies that hold them. shown must return the sorted names of the Proxies that hold
// a slot according to the fleet cache.
func (b *budget) take(
	key types.NamespacedName, scope fleet.Scope, limit int, shown func() []string, now time.Time,
) (holders []string, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	holders = b.holdersLocked(key, scope, shown(), now)
	if len(holders) >= limit {
		return holders, false
	}
	if b.claims == nil {
		b.claims = map[types.NamespacedName]claim{}
	}
	b.claims[key] = claim{scope, now.Add(claimTTL)}
	return nil, true
}

// free returns the number of unused slots in the scope.
func (b *budget) free(scope fleet.Scope, limit int, shown []string, now time.Time) int {
	if len(shown) >= limit {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(0, limit-len(b.holdersLocked(types.NamespacedName{}, scope, shown, now)))
}

// holdersLocked returns the names of the Proxies that hold a slot: the names in shown, plus every
// Proxy other than key that has an unexpired claim. The caller must hold b.mu.
func (b *budget) holdersLocked(key types.NamespacedName, scope fleet.Scope, shown []string, now time.Time) []string {
	holders := slices.Clip(shown)
	for other, c := range b.claims {
		if _, counted := slices.BinarySearch(shown, other.Name); !counted &&
			other != key && c.scope == scope && now.Before(c.until) {
			holders = append(holders, other.Name)
		}
	}
	return holders
}

// release drops the Proxy's in-memory claim on a slot, if it has a claim.
func (b *budget) release(key types.NamespacedName) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.claims, key)
}
