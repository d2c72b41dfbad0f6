package overlap

import (
	"time"

	"k8s.io/apimachinery/pkg/util/resourceversion"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// quietTime is how long an owner has to act on a change before another installation reports it.
	quietTime = 3 * time.Second
	// knownOwnerTime is how long a known owner, which may be restarting, has to observe a new spec.
	knownOwnerTime = time.Minute

	// firstHold doubles, up to maxHold, each time that the other installation is still there.
	firstHold = 5 * time.Minute
	maxHold   = time.Hour

	// overwritesToGiveWay is more than a restore or a manual edit causes. They count only if each comes
	// within overwriteWindow of the last.
	overwritesToGiveWay = 3
	overwriteWindow     = time.Minute
)

// hold is a time in which a contested object is left to another installation. The zero value never
// began.
type hold struct {
	until  time.Time
	length time.Duration
}

func (h *hold) left(now time.Time) time.Duration { return max(0, h.until.Sub(now)) }

// extend begins the hold again because the other installation has been seen.
func (h *hold) extend(now time.Time) {
	if h.left(now) == 0 {
		h.length = backoff.Doubling{First: firstHold, Limit: maxHold}.Next(h.length)
	}
	h.until = now.Add(h.length)
}

// history is what an installation remembers of one object.
type history struct {
	// version, generation and status are those that were last seen or written.
	version    string
	generation int64
	status     fingerprint
	// changedAt is when the object was first seen, or last changed by another writer.
	changedAt time.Time
	// usedAt is when the Guard was last asked about the object.
	usedAt time.Time

	// wroteLast says that status is this installation's own.
	wroteLast bool
	// overwrites counts how often that was replaced, up to overwrittenAt.
	overwrites    int
	overwrittenAt time.Time
	// hold is that of an object which needs no provider.
	hold hold
}

// see notes a version of the object, and reports whether another writer has changed its status.
func (h *history) see(o Object, now time.Time) (statusChanged bool) {
	h.usedAt = now
	if order, err := resourceversion.CompareResourceVersion(o.Version, h.version); err == nil && order <= 0 {
		return false // A cache can still show the object from before this installation's write.
	}

	status := fingerprintOf(o.Status)
	isFirst := h.version == ""
	statusChanged = !isFirst && status != h.status
	if isFirst || statusChanged || o.Generation != h.generation {
		h.changedAt = now
	}
	h.version, h.generation, h.status = o.Version, o.Generation, status
	return statusChanged
}

func (h *history) wrote(o Object) {
	h.version, h.generation, h.status = o.Version, o.Generation, fingerprintOf(o.Status)
	h.wroteLast = true
}

// contested notes that another writer has changed the status of an object which needs no provider. It
// reports whether to give way, which takes limit overwrites the first time.
func (h *history) contested(limit int, now time.Time) bool {
	overwritten := h.wroteLast
	h.wroteLast = false
	if h.hold.length > 0 {
		return overwritten || h.hold.left(now) > 0
	}
	if !overwritten {
		return false
	}

	if now.Sub(h.overwrittenAt) > overwriteWindow {
		h.overwrites = 0
	}
	h.overwrites++
	h.overwrittenAt = now
	return h.overwrites >= limit
}

// waitForOwner returns how long to leave the object to an owner.
func (h *history) waitForOwner(ownerIsKnown bool, signs Signs, now time.Time) time.Duration {
	quiet := now.Sub(h.changedAt)
	switch {
	case !ownerIsKnown && signs.HasMembers:
		return max(0, 2*quietTime-quiet)
	case !ownerIsKnown:
		return max(0, quietTime-quiet)
	case signs.SpecObserved:
		return firstHold // The caller asks again then, because the owner may have been forgotten.
	}
	return max(0, knownOwnerTime-quiet)
}
