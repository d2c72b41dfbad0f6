package evidence

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// maxRefused bounds the destinations in Refusals.
	maxRefused = 256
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
	byDestination map[uint64]*refusedDestination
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
	d := all.byDestination[key]
	if d == nil {
		if len(all.byDestination) >= maxRefused {
			return false
		}
		d = &refusedDestination{since: now, byProxy: map[string]*refusal{}}
		all.byDestination[key] = d
	}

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

// Reached forgets the refusals of address by the group of sub, because the server has responded.
func (all *Refusals) Reached(sub *Subject, address string) {
	if len(all.byDestination) > 0 {
		delete(all.byDestination, destinationKey(sub, address))
	}
}

// OpenedTunnel notes that the proxy of sub has opened a new tunnel, for a try that began at the time sent.
func (all *Refusals) OpenedTunnel(sub *Subject, sent, now time.Time) {
	for _, d := range all.byDestination {
		if first := d.byProxy[sub.Spec.Name]; first != nil && sent.After(first.at) {
			first.noteOtherTunnel(now)
		}
	}
}

// Report asks in r for a probe of each proxy that has opened no tunnel since a refusal. It also forgets
// the destinations for which requests no longer wait anyway.
func (all *Refusals) Report(r *gatewayapi.Report, now time.Time) {
	maps.DeleteFunc(all.byDestination, func(_ uint64, d *refusedDestination) bool {
		return now.Sub(d.since) >= reachedTime
	})

	clear(all.awaitingProbe)
	for _, d := range all.byDestination {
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
