package retry

import (
	"cmp"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// probeTime is long enough for the operator to mark a proxy as failed after three health probes.
const probeTime = 3500 * time.Millisecond

// proxyOutage keeps an inspected request alive while none of its tries gets past its proxy, as when
// the user's network drops or a vendor renews its list. The other rules still choose the exits and
// move sessions. Where they would give up, the request pauses and then begins a new round of tries,
// in which the proxies that have failed it are candidates again.
//
//	noOutage ── a proxy that should work fails ──> roundFailed ── the rules give up ──> roundBegun
//	roundBegun ── another proxy fails ──> roundFailed
//	roundBegun ── a proxy turns out to forbid only this host ──> noOutage
//	any state ── the site responds or is suspected ──> noOutage
type proxyOutage struct {
	state outageState
	// rounds counts the rounds of tries that have failed during the outage.
	rounds int
	// tries counts the tries of the rounds that have failed.
	tries int
	// floor is the request's lowest tier before the outage. Each round begins there, because the page
	// would otherwise be fetched through a more expensive tier once the outage is over.
	floor policy.Tier
	// probesEnd is when health probes have shown whether the request's proxies are broken or its host is
	// dead. It is zero before the first failure that needs them.
	probesEnd time.Time
	// hostIsForbidden says that the last try was refused by a group that forbids the request's host.
	// It is kept for each request, so that a first try still makes room at a proxy that is only full.
	hostIsForbidden bool
}

type outageState uint8

const (
	noOutage outageState = iota
	// roundFailed means that a proxy has failed since the last pause. The request then takes only
	// an exit that is available at once, because the proxies that it has not tried may be
	// permanently dead.
	roundFailed
	// roundBegun means that no proxy has failed since the last pause, so the request waits for any exit.
	roundBegun
)

// waitCause says what the request waits for while it pauses.
func (o *proxyOutage) waitCause() gatewayapi.WaitCause {
	if o.state == roundBegun {
		return gatewayapi.ForExit
	}
	return gatewayapi.ForPause
}

// stoppedAtProxy reports whether the try e has failed at the proxy, without the site being
// involved. A server error, a timeout or a reset behind the proxy does not count, because a site's
// firewall looks like that.
func (e *Event) stoppedAtProxy() bool {
	lostProxy := e.LostProxy && e.Aborted == nil
	isProxysFailure := e.blame == exits.BlameProxy || refusesTunnel(&e.Fault) || lostProxy
	return e.Kind == Failed && !e.isFinal() && isProxysFailure
}

// refusesTunnel reports whether the proxy has declined to open a tunnel, without blaming the site.
func refusesTunnel(f *transport.Fault) bool {
	isRefusal := f.Status >= http.StatusMultipleChoices && f.Status < http.StatusInternalServerError
	return f.Cause == transport.TunnelRefused && isRefusal && f.Progress < transport.Sent
}

// shouldHaveWorked reports whether a failure at the proxy is likely to be temporary. If a proxy
// refuses a destination that it has not reached before, it probably forbids that host or port. A
// broken proxy from a list counts as temporary, because it says nothing about the list's other
// proxies.
func (e *Event) shouldHaveWorked() bool {
	return e.JustReached || e.Listed && e.blame == exits.BlameProxy
}

// failedBeforeProxy reports whether the try has failed for lack of open files, or at the via proxy,
// through which all other proxies are reached.
func (e *Event) failedBeforeProxy() bool {
	return e.Fault.IsBeforeProxy() && !e.wasInterrupted()
}

// noteOutage updates the state of the request's proxy outage with e, before the other rules see e.
func (s *State) noteOutage(e *Event) {
	s.outage.hostIsForbidden = e.ForbidsHost

	switch {
	case e.Kind == NoExit:
	case e.ForbidsHost:
		// Waiting would not help, and would occupy a connection that the client needs for other hosts.
		// The request still waits if another proxy has failed in this round.
		if s.outage.state == roundBegun {
			s.outage.state = noOutage
		}
	case e.NeedsProbe && !e.Ordinary:
		s.outage.probesEnd = cmp.Or(s.outage.probesEnd, e.Now.Add(probeTime))
		if e.Now.Before(s.outage.probesEnd) && e.Effort != breadth.Single {
			s.failRound()
		} else {
			s.outage.state = noOutage
		}
	case e.Kind == Failed:
		if e.failedBeforeProxy() || e.stoppedAtProxy() && (e.shouldHaveWorked() || s.outage.state != noOutage) {
			s.failRound()
		}
	default:
		s.outage.state = noOutage
	}
}

// addDead records the parallel tries whose proxies have accepted no connection. That counts as an
// outage too, because those proxies may be back soon.
func (s *State) addDead(dead []*exits.Try) {
	for _, t := range dead {
		s.exclude(t, exits.Readmission)
		s.failRound()
	}
}

// failRound records that a proxy has failed in the current round of tries. It does nothing for the
// kinds of request that do not wait for a proxy outage to end.
func (s *State) failRound() {
	if !s.Inspected || s.Binding >= StrictSession || s.BestEffort {
		return
	}

	if s.outage.state == noOutage {
		s.outage.floor = s.need.Tiers.Floor
	}
	s.outage.state = roundFailed
}

// outlastsOutage reports whether the request waits out an outage of its proxies, although the other
// rules give up after e.
func (s *State) outlastsOutage(e *Event) bool {
	mayWait := s.outage.state == roundFailed && !e.isOverBudget() && e.Now.Before(s.Deadline)
	mayBeOutage := e.Kind == NoExit || e.NeedsProbe || e.failedBeforeProxy() || e.stoppedAtProxy()
	return mayWait && mayBeOutage
}

// beginRound pauses the request before a new round of tries during a proxy outage, and forgets the
// failures of the last round. No proxy is blamed for those failures.
func (s *State) beginRound(e *Event) Action {
	o := &s.outage
	resume := s.resumeAfter(forLuck.After(o.rounds), e.Now)
	if e.NeedsProbe {
		resume = timing.Earliest(resume, o.probesEnd)
	}
	o.state = roundBegun
	o.rounds++
	o.tries += s.tries.used(failedTries)

	s.tries.refund(failedTries)
	s.failures, s.need.Wait = failures{last: s.failures.last}, exits.WaitForAny
	s.need.Tiers.Floor = o.floor
	s.readmit()
	return retryAt(resume, retryProxyOutage)
}
