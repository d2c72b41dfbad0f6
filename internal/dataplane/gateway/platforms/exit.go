package platforms

import (
	"slices"
	"strings"
	"time"
)

const (
	// memberWeight is the weight of a rejection by a member of a platform.
	memberWeight = 3
	// guestWeight is the weight of a rejection by a host that has not served a page yet.
	guestWeight = 2
	// enoughWeight is the total weight of rejections since the platform's last page at which an
	// exit counts as rejected by the platform. That takes two members, or any three hosts.
	enoughWeight = 6
	// manyMembers is how many members must reject an exit within the time together to show a limit
	// that lets pages pass between its rejections, and so never blocks the exit entirely.
	manyMembers = 4
	// together is the time within which the rejections of several hosts count as related.
	together = time.Minute
	// recently is how long a rejection by one other host is enough to confirm a new rejection, once
	// the platform is known to have a limit.
	recently = 10 * time.Second
	// refutationsToLeave is how often a guest may reject an exit that the platform's other hosts
	// serve, before it no longer counts as a guest. It then probably rejects everybody, and is not
	// worth a pause.
	refutationsToLeave = 3
	// reopeningsToLeave is how often a guest may reject a request again after the platform has
	// resumed serving an exit that the guest had rejected. Without this bound, every client would
	// end up waiting for the URLs of a host that rejects everybody. Under a tight limit, a shop on
	// the platform can miss three reopenings by chance.
	reopeningsToLeave = 6
	// maxRejections bounds the hosts that one exit remembers.
	maxRejections = 16
)

// exit has the recent rejections of one exit by the hosts of one crawl.
type exit struct {
	// rejections has the last rejection by each host, the oldest first.
	rejections []rejection
	// last is the platform that served the last page recorded for this exit, or nil.
	last *Platform
	seen time.Time
}

type rejection struct {
	host *Host
	// name is the name of the host without "www.".
	name string
	// sign is the name of the rejection's sign, such as its status.
	sign string
	// platform is nil if no platform is suspected.
	platform   *Platform
	weight     int
	at         time.Time
	retryAfter time.Duration
	// isOver says that the platform has served the exit since this rejection.
	isOver bool
	// wasShared says that this rejection has counted for the whole platform.
	wasShared bool
}

// served notes a normal response through the exit from a host of the platform p, which can be nil.
// sent is when the request was sent.
func (x *exit) served(p *Platform, sent time.Time) {
	x.last = p
	if p == nil { // Hosts that reject everybody must not add up to the suggestion of a platform.
		if i := slices.IndexFunc(x.rejections, func(r rejection) bool {
			return r.platform == nil && !r.host.served
		}); i >= 0 {
			x.rejections = slices.Delete(x.rejections, i, i+1)
		}
		return
	}

	for i := range x.rejections {
		r := &x.rejections[i]
		if r.platform != p || r.isOver || sent.Before(r.at) {
			continue
		}

		r.isOver = true
		switch {
		case r.host.served:
		case r.wasShared:
			r.host.hasSeenReopening = true
		default:
			r.refute(sent)
		}
	}
}

// refute records that a guest's rejection was its own and not the platform's, because the platform
// has since served the exit a page. sent is when the request for that page was sent.
func (r *rejection) refute(sent time.Time) {
	const clearlyEarly = 2 * time.Second // Servers round up the end of a limit that they state.
	h := r.host
	h.refuted++
	if r.at.Add(r.retryAfter).Sub(sent) > clearlyEarly {
		h.refuted = refutationsToLeave
	}
	if h.refuted >= refutationsToLeave {
		h.platform = nil
	}
}

// attribute returns the platform whose limit may have caused the rejection r, or nil. named is the
// platform that the header fields of r identify, or nil.
func (x *exit) attribute(r *Response, named *Platform, now time.Time) *Platform {
	switch {
	case r.Host.served:
		return r.Host.platform
	case r.Host.rejectsEverybody():
		return nil
	case named != nil:
		return named
	}

	for _, earlier := range slices.Backward(x.rejections) {
		if earlier.platform != nil && earlier.sign == r.Sign.Name && earlier.holds(now) {
			return earlier.platform
		}
	}

	if saysLimit(r.Sign) {
		return x.last
	}
	return nil
}

// holds reports whether the rejection r is still valid as evidence about its exit.
func (r *rejection) holds(now time.Time) bool {
	age := now.Sub(r.at)
	if r.isOver {
		return r.platform.IsLimiting(now) && r.platform.sign == r.sign && age < recently
	}
	return age < max(memory, r.retryAfter)
}

func (x *exit) add(r *Response, p *Platform, now time.Time) {
	added := rejection{
		host:       r.Host,
		name:       strings.Clone(strings.TrimPrefix(r.Name, "www.")),
		sign:       r.Sign.Name,
		platform:   p,
		at:         now,
		retryAfter: r.RetryAfter,
	}

	switch {
	case r.Host.served:
		added.weight = memberWeight
	case saysLimit(r.Sign) && r.Host.refuted < refutationsToLeave:
		added.weight = guestWeight
	}

	x.rejections = slices.DeleteFunc(x.rejections, func(earlier rejection) bool { return earlier.name == added.name })
	if len(x.rejections) == maxRejections {
		lightest := slices.MinFunc(x.rejections, func(a, b rejection) int { return a.weight - b.weight })
		x.rejections = slices.DeleteFunc(x.rejections, func(earlier rejection) bool {
			return earlier.name == lightest.name
		})
	}
	x.rejections = append(x.rejections, added)
}

// corroborate decides whether the rejection r counts for the whole platform p. It returns nil
// unless other hosts of p have rejected the exit in the same way. It must be called after add.
func (x *exit) corroborate(r *Response, p *Platform, now time.Time) *Rejection {
	if p == nil {
		return nil
	}

	var holding []*rejection
	weight, witnesses, members, shared := 0, 0, 0, Rejection{RetryAfter: r.RetryAfter}
	for i := range x.rejections {
		other := &x.rejections[i]
		if other.platform != p || other.sign != r.Sign.Name {
			continue
		}
		if other.host.served && now.Sub(other.at) < together {
			members++
		}
		if !other.holds(now) {
			continue
		}

		holding = append(holding, other)
		shared.RetryAfter = min(shared.RetryAfter, other.retryAfter)
		if !other.isOver {
			weight += other.weight
		}
		if other.weight > 0 && other.host != r.Host {
			witnesses++
		}
	}

	repeatsKnownLimit := witnesses > 0 && p.IsLimiting(now) && p.sign == r.Sign.Name
	if weight < enoughWeight && members < manyMembers && !repeatsKnownLimit {
		return nil
	}

	for _, other := range holding {
		other.wasShared = true
		if !other.isOver && !other.host.served && !other.host.rejectsEverybody() {
			// The other host becomes a guest, because its request may still be waiting for another
			// exit.
			other.host.platform = p
		}
	}
	return &shared
}
