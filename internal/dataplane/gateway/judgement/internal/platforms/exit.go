package platforms

import (
	"slices"
	"strings"
	"time"
)

const (
	// memberWeight is how much a rejection counts towards enoughWeight if its host is a member of a
	// hosting platform, which means that the host has served a page with the platform's header field.
	memberWeight = 3
	// guestWeight is how much a rejection counts towards enoughWeight if it looks like a rate
	// limit, but its host has not served a page yet.
	guestWeight = 2
	// enoughWeight is the total weight of rejections (see memberWeight and guestWeight) since a
	// hosting platform's last page at which an exit counts as rejected by the whole platform. That
	// takes two hosts that have served pages, or any three hosts.
	enoughWeight = 6
	// manyMembers is how many hosts of a hosting platform, which have served pages, must reject one
	// exit within the time together to show a shared rate limit that lets pages pass between its
	// rejections, and so never blocks the exit entirely.
	manyMembers = 4
	// together is the time within which the rejections of one exit by several hosts count as
	// evidence of a shared rate limit.
	together = time.Minute
	// recently is how long a rejection by one other host is enough to show that a new rejection
	// comes from the whole hosting platform, once that platform is known to have a rate limit.
	recently = 10 * time.Second
	// refutationsToLeave is how often a guest (a host that is suspected to be on a hosting platform, but
	// has served no page) may reject an exit that the platform's other hosts serve, before it no longer
	// counts as a guest. It then probably rejects everybody, and is not worth a pause.
	refutationsToLeave = 3
	// reopeningsToLeave is how often a guest (a host that is suspected to be on a hosting platform,
	// but has served no page) may reject a request again after the platform has resumed serving an
	// exit that the guest had rejected. Without this bound, every client would end up waiting for
	// the URLs of a host that rejects everybody. Under a tight limit, a shop on the platform can do
	// so three times by chance.
	reopeningsToLeave = 6
	// maxRejections bounds the number of hosts whose last rejection is remembered for one exit.
	maxRejections = 16
)

// exit has the recent rejections of one exit by the hosts of one crawl.
type exit struct {
	// rejections has the last rejection by each host, the oldest first.
	rejections []rejection
	// last is the hosting platform that served the last page recorded for this exit, or nil.
	last *Platform
	seen time.Time
}

type rejection struct {
	host *Host
	// name is the name of the host without "www.".
	name string
	// sign names the kind of rejection, such as its status.
	sign string
	// platform is the hosting platform whose shared rate limit is suspected to have caused the
	// rejection, or nil.
	platform   *Platform
	weight     int
	at         time.Time
	retryAfter time.Duration
	// isOver says that a host of the same hosting platform has served the exit since this rejection.
	isOver bool
	// wasShared says that this rejection has counted for all hosts of its hosting platform.
	wasShared bool
}

// served notes a normal response through the exit from a host of the hosting platform p, which can
// be nil. sent is when the request was sent.
func (x *exit) served(p *Platform, sent time.Time) {
	x.last = p
	if p == nil {
		x.cancelRejection()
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

// cancelRejection lets a page from a host of no known platform cancel one rejection by a host that has
// served none. Hosts that reject everybody would otherwise add up to a platform with a shared limit.
func (x *exit) cancelRejection() {
	if i := slices.IndexFunc(x.rejections, func(r rejection) bool { return r.platform == nil && !r.host.served }); i >= 0 {
		x.rejections = slices.Delete(x.rejections, i, i+1)
	}
}

// refute records that the rejection r, by a host that has served no page, was that host's own and
// not its hosting platform's, because the platform has since served the exit a page. sent is when
// the request for that page was sent.
func (r *rejection) refute(sent time.Time) {
	const clearlyEarly = 2 * time.Second // Servers round Retry-After up.
	h := r.host
	h.refuted++
	if r.at.Add(r.retryAfter).Sub(sent) > clearlyEarly {
		h.refuted = refutationsToLeave
	}
	if h.refuted >= refutationsToLeave {
		h.platform = nil
	}
}

// attribute returns the hosting platform whose shared rate limit may have caused the rejection r,
// or nil. named is the platform that the header fields of r identify, or nil.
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

// corroborate decides whether the rejection r counts for all hosts of the hosting platform p. It returns
// nil unless other hosts of p have rejected the exit in the same way. It must be called after add.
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
			// The other host is now suspected to be on the hosting platform, because its request
			// may still be waiting for another exit.
			other.host.platform = p
		}
	}
	return &shared
}
