package inventory

import (
	"container/heap"
	"iter"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// maxRechecked bounds how many of the proxies that a Shortlist has set aside one search tests again.
const maxRechecked = 32

// HoldTest reports whether a proxy is held back, for example by a cooldown, a pause, a block or a
// recent failure, and until when. That time is zero if it is not known.
type HoldTest func(*Proxy) (until time.Time, isHeld bool)

// Shortlist speeds up the search for a proxy where many proxies are held back by cooldowns, pauses
// or blocks. It has the uncapped proxies of one Class and tier for one kind of request, and sets
// aside those that are held back, so that later searches need not skip them. A proxy returns at the
// end of its hold. Because a hold can also be lifted early, the held proxies are tested again in
// turn: each once in timing.Recheck, as far as maxRechecked allows.
//
// A Shortlist can therefore miss a usable proxy, and a caller that finds none must search the
// TierList. The zero value is ready to use.
type Shortlist struct {
	// class is the Class from which the shortlist's proxies were copied.
	class *Class
	// version is the value of Class.version when the shortlist copied the proxies of its class.
	version uint64

	// ready has the proxies that searches consider, because they are not known to be held back (see
	// HoldTest).
	ready []*Proxy
	// nextReady is the index at which the next search begins.
	nextReady int

	held heldProxies
	// nextHeld is the index in held of the next proxy that is tested for whether it can be used again.
	nextHeld int
	// rechecked is when the proxies in held were last tested for whether they can be used again.
	rechecked time.Time
}

// Prepare brings the shortlist up to date, and must be called before the searches at the time now.
// It takes time in proportion to the size of the tier if a proxy of c has changed.
func (s *Shortlist) Prepare(c *Class, tier policy.Tier, isHeld HoldTest, now time.Time) {
	if s.class != c || s.version != c.version {
		*s = Shortlist{class: c, version: c.version, ready: s.ready[:0], held: s.held[:0], rechecked: now}
		for p := range c.Members(policy.Only(tier)) {
			if !p.Capped {
				s.ready = append(s.ready, p)
			}
		}
	}

	for len(s.held) > 0 && s.held[0].hasEnded(now) {
		s.release(0)
	}
	s.recheck(isHeld, now)
}

// Reset makes the next search look at every proxy.
func (s *Shortlist) Reset() { s.class = nil }

func (s *Shortlist) recheck(isHeld HoldTest, now time.Time) {
	elapsed := min(now.Sub(s.rechecked), timing.Recheck)
	due := min(len(s.held)*int(elapsed)/int(timing.Recheck), maxRechecked)
	if due > 0 {
		s.rechecked = now
	}

	for range due {
		i := s.nextHeld % len(s.held)
		s.nextHeld = i + 1
		if until, stillHeld := isHeld(s.held[i].proxy); stillHeld {
			s.held[i].until = until
			heap.Fix(&s.held, i)
		} else {
			s.release(i)
		}
	}
}

// release moves the proxy at index i of held back to ready, so that searches consider it again.
func (s *Shortlist) release(i int) {
	s.ready = append(s.ready, s.held[i].proxy)
	heap.Remove(&s.held, i)
}

// hold moves the proxy at index i of ready to held, so that searches skip it. The last proxy of
// ready takes its index.
func (s *Shortlist) hold(i int, until time.Time) {
	heap.Push(&s.held, heldProxy{proxy: s.ready[i], until: until})
	last := len(s.ready) - 1
	s.ready[i] = s.ready[last]
	s.ready = s.ready[:last]
}

// search yields the proxies in ready for which matters and usable are true, and sets aside the
// unusable proxies for which isHeld is true. It begins where the last search has stopped, and can
// yield a proxy twice.
func (s *Shortlist) search(matters, usable func(*Proxy) bool, isHeld HoldTest) iter.Seq[*Proxy] {
	return func(yield func(*Proxy) bool) {
		for left := len(s.ready); left > 0 && len(s.ready) > 0; {
			if s.nextReady >= len(s.ready) {
				s.nextReady = 0
			}
			i, p := s.nextReady, s.ready[s.nextReady]
			isCandidate := matters(p)
			if isCandidate && !usable(p) {
				if until, held := isHeld(p); held {
					s.hold(i, until)
					continue
				}
				isCandidate = false
			}

			s.nextReady++
			left--
			if isCandidate && !yield(p) {
				return
			}
		}
	}
}

// Pick returns the least loaded proxy that is not held back and for which usable is true, or nil.
// It stops at the first idle proxy, so its time depends on the number of open tries and not on the
// number of proxies.
func (s *Shortlist) Pick(usable func(*Proxy) bool, isHeld HoldTest) (best *Proxy) {
	isBetter := func(p *Proxy) bool { return best == nil || p.load < best.load }
	for p := range s.search(isBetter, usable, isHeld) {
		best = p
		if p.load == 0 {
			break
		}
	}
	return best
}

// Take returns up to most proxies that are not held back and for which usable is true, the least
// loaded first. The next call begins with other proxies.
func (s *Shortlist) Take(most int, usable func(*Proxy) bool, isHeld HoldTest) (taken []*Proxy) {
	seen := map[*Proxy]bool{}
	for p := range s.search(func(p *Proxy) bool { return !seen[p] }, usable, isHeld) {
		seen[p] = true
		if taken = append(taken, p); len(taken) == most {
			break
		}
	}

	slices.SortStableFunc(taken, func(a, b *Proxy) int { return a.load - b.load })
	return taken
}

type heldProxy struct {
	proxy *Proxy
	// until is when requests may use the proxy again, or zero if that is not known.
	until time.Time
}

func (h heldProxy) hasEnded(now time.Time) bool { return !h.until.IsZero() && !h.until.After(now) }

// heldProxies is a heap.Interface. The hold that ends first is on top, and unknown ends come last.
type heldProxies []heldProxy

func (h *heldProxies) Len() int      { return len(*h) }
func (h *heldProxies) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }

func (h *heldProxies) Less(i, j int) bool {
	a, b := (*h)[i].until, (*h)[j].until
	return !a.IsZero() && (b.IsZero() || a.Before(b))
}

func (h *heldProxies) Push(x any) {
	added, _ := x.(heldProxy)
	*h = append(*h, added)
}

// Pop removes the last entry and returns nil, because Shortlist.release has read the proxy already.
func (h *heldProxies) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
