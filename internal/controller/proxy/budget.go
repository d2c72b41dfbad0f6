package proxy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// Share is a number, or a percentage of a whole.
type Share struct {
	n       int
	percent bool
}

// ParseShare reads "3" or "10%". Numbers are at least 1, percentages 1 to 100.
func ParseShare(text string) (Share, error) {
	digits, percent := strings.CutSuffix(text, "%")
	n, err := strconv.Atoi(digits)
	if err != nil || n < 1 || (percent && n > 100) {
		return Share{}, fmt.Errorf("%q: must be a number of at least 1, or a percentage from 1%% to 100%%", text)
	}
	return Share{n: n, percent: percent}, nil
}

// Of returns the share of whole, rounded down, but at least 1.
func (s Share) Of(whole int) int {
	if !s.percent {
		return s.n
	}
	return max(1, whole*s.n/100)
}

// claimTTL is how long a claim counts although the fleet does not show its slot. That is far longer than a watch may lag, but not
// forever, because somebody may have wiped the status.
const claimTTL = 10 * time.Minute

// budget hands out a limited number of slots in each scope. A slot is held in the status of a Proxy, and the fleet shows it some
// time after the write. The budget remembers its claims meanwhile, so that passes that run side by side see each other.
type budget struct {
	mu     sync.Mutex
	claims map[types.NamespacedName]claim
}

type claim struct {
	scope fleet.Scope
	until time.Time
}

// take claims a slot for key if fewer than limit are held. Otherwise it returns the names of the holders. shown returns the sorted
// names of the holders that the fleet shows.
func (b *budget) take(key types.NamespacedName, scope fleet.Scope, limit int, shown func() []string, now time.Time) (holders []string, ok bool) {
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

// free returns how many slots of the scope can be taken.
func (b *budget) free(scope fleet.Scope, limit int, shown []string, now time.Time) int {
	if len(shown) >= limit {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(0, limit-len(b.holdersLocked(types.NamespacedName{}, scope, shown, now)))
}

// holdersLocked adds the claims of Proxies other than key to the holders that the fleet shows.
func (b *budget) holdersLocked(key types.NamespacedName, scope fleet.Scope, shown []string, now time.Time) []string {
	holders := slices.Clip(shown)
	for other, c := range b.claims {
		if _, counted := slices.BinarySearch(shown, other.Name); !counted && other != key && c.scope == scope && now.Before(c.until) {
			holders = append(holders, other.Name)
		}
	}
	return holders
}

// release drops the claim of key, if it has one.
func (b *budget) release(key types.NamespacedName) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.claims, key)
}
