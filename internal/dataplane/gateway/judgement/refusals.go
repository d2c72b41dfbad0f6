package judgement

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxRefused bounds the destinations in Refusals, for all principals together.
	maxRefused = 256
	// protectedTime is how long a destination may take to be confirmed as forbidden before another
	// one of the same principal can displace it.
	protectedTime = time.Minute
	// maxRefusers bounds the proxies whose refusals of one destination are remembered, and so the
	// probes that a long list gets.
	maxRefusers = 16
	// enoughForGroup is how many of those proxies must have opened another tunnel before a further
	// refusal by any proxy of the group counts. Requests take minutes to return to an entry of a long list.
	enoughForGroup = maxRefusers / 2
)

// Refusals tells a vendor that has begun to forbid one destination from an outage in which its proxies
// refuse every tunnel, as when the user's address is missing from an allow list.
//
// A destination is forbidden once a proxy has refused it, has then opened a new tunnel to another
// destination, and has then refused it again. A reused connection shows nothing, because open tunnels
// outlive a change of an allow list. The operator's probe counts as a new tunnel. It is needed because
// all connections of a client may be waiting for the refused destination.
//
// That order is followed for each proxy, because the entries of a list need not fail or recover at the
// same moment. The conclusion applies to the whole group, until the destination responds again.
type Refusals struct {
	byDestination fair.LRU[uint64, *refusedDestination]
	// awaitingProbe has the refusals for which the last report has asked for a probe, by proxy name.
	awaitingProbe map[string]*refusal
}

// refusedDestination is a host and port that has not responded through a group since a refusal.
type refusedDestination struct {
	// since is the time of the first refusal through the group.
	since time.Time
	// byProxy has the first refusal of each proxy, by its name. It is nil once isForbidden is set.
	byProxy     map[string]*refusal
	isForbidden bool
}

func (d *refusedDestination) isBeingConfirmed(now time.Time) bool {
	return !d.isForbidden && now.Sub(d.since) < protectedTime
}

// isConfirmedBy reports whether a refusal by the named proxy, for a try that began at the time sent,
// shows that the destination is forbidden.
func (d *refusedDestination) isConfirmedBy(proxy string, sent time.Time) bool {
	working := 0
	for name, first := range d.byProxy {
		// A try that began before the other tunnel may have been refused at the end of an outage.
		if first.openedOther.IsZero() || !sent.After(first.openedOther) {
			continue
		}
		if name == proxy {
			return true
		}
		working++
	}
	return working >= enoughForGroup
}

// refusal is the first refusal of a destination by one proxy.
type refusal struct {
	at time.Time
	// openedOther is when the proxy was first known to have opened a later tunnel, or zero.
	openedOther time.Time
}

func (r *refusal) noteOtherTunnel(now time.Time) {
	if r.openedOther.IsZero() {
		r.openedOther = now
	}
}

// Refused notes that the proxy of sub has refused a tunnel to address, for a try that began at the time
// sent. It reports whether the proxy's group forbids that destination.
func (all *Refusals) Refused(sub *Subject, address string, sent, now time.Time) (isForbidden bool) {
	key := destinationKey(sub, address)
	d := all.byDestination.Get(key)
	if d == nil {
		if !all.makeRoom(sub.Principal, now) {
			return false
		}
		d = &refusedDestination{since: now, byProxy: map[string]*refusal{}}
	}
	all.byDestination.Put(sub.Principal, key, d, 1)

	switch name := sub.Spec.Name; {
	case d.isForbidden:
	case d.isConfirmedBy(name, sent):
		d.isForbidden = true
		d.byProxy = nil
	case d.byProxy[name] == nil && len(d.byProxy) < maxRefusers:
		d.byProxy[name] = &refusal{at: now}
	}
	return d.isForbidden
}

// makeRoom reports whether principal may add a destination. If the table is full, the principal with
// the most destinations loses one. A principal does not displace its own destinations while they are
// being confirmed, because with too many waiting requests none would ever be.
func (all *Refusals) makeRoom(principal string, now time.Time) bool {
	table := &all.byDestination
	if table.Size() < maxRefused {
		return true
	}

	largest := table.Largest(principal)
	oldest := table.Oldest(largest)
	if largest == principal && table.Get(oldest).isBeingConfirmed(now) {
		return false
	}
	table.Delete(oldest)
	return true
}

// Reached forgets the refusals of address by the group of sub, because the server has responded.
func (all *Refusals) Reached(sub *Subject, address string) {
	if all.byDestination.Size() > 0 {
		all.byDestination.Delete(destinationKey(sub, address))
	}
}

// OpenedTunnel notes that the proxy of sub has opened a new tunnel, for a try that began at the time sent.
func (all *Refusals) OpenedTunnel(sub *Subject, sent, now time.Time) {
	for _, d := range all.byDestination.All() {
		if first := d.byProxy[sub.Spec.Name]; first != nil && sent.After(first.at) {
			first.noteOtherTunnel(now)
		}
	}
}

// Report asks in r for a probe of each proxy that has opened no tunnel since a refusal. It also forgets
// the destinations for which requests no longer wait anyway.
func (all *Refusals) Report(r *gatewayapi.Report, now time.Time) {
	clear(all.awaitingProbe)
	for key, d := range all.byDestination.All() {
		if now.Sub(d.since) >= reachedTime {
			all.byDestination.Delete(key)
			continue
		}
		for name, first := range d.byProxy {
			oldest := all.awaitingProbe[name]
			if first.openedOther.IsZero() && (oldest == nil || first.at.Before(oldest.at)) {
				all.awaitingProbe[name] = first
			}
		}
	}

	if len(all.awaitingProbe) > 0 {
		r.Refusing = map[string]gatewayapi.Millis{}
	}
	for name, oldest := range all.awaitingProbe {
		r.Refusing[name] = gatewayapi.MillisOf(now.Sub(oldest.at))
	}
}

// Delivered takes the probes from the operator's response to the last report.
func (all *Refusals) Delivered(resp *gatewayapi.ReportResponse, now time.Time) {
	for _, name := range resp.Probed {
		if first := all.awaitingProbe[name]; first != nil {
			first.noteOtherTunnel(now)
		}
	}
}
