package blocks

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// maxDoubted bounds the requests that a site remembers as possibly forbidden.
const maxDoubted = 128

// addAll adds the requests of other, and forgets the oldest.
func (set *urlSet) addAll(other urlSet) {
	*set = append(*set, other...)
	*set = slices.Delete(*set, 0, max(len(*set)-maxDoubted, 0))
}

// weighPosts follows a refused request with a body that no control can explain. Only other such requests can then show whether the exit is
// the cause, and they are also its tests.
func (s *Site) weighPosts(e Exit, d *Diagnosis, now time.Time) Outcome {
	k := &s.exit(e.ID, now).streak
	known := s.signs.of(k.sign)
	witnesses := len(slices.DeleteFunc(slices.Clone(k.urls), func(request uint64) bool { return slices.Contains(s.doubted, request) }))
	needed := proof
	if now.Sub(known.forbids) < chanceMemory {
		needed = 2 * proof
	}
	switch {
	case witnesses >= needed && !d.mayBeForbidden:
		d.control = Control{}
		return s.hold(e, d, now)
	case s.LimitsWith(k.sign, now), d.mayBeForbidden && s.Crowded(k.sign, now):
		return Outcome{Verdict: Occasional}
	case !d.mayBeForbidden:
		return Outcome{Verdict: Unknown, Unproven: true}
	case witnesses > 0:
		return Outcome{Verdict: Unknown}
	}
	s.signs.open(k.sign).forbids = now
	s.note(gatewayapi.Forbids, k.sign, now)
	return Outcome{Verdict: Forbidden}
}
