package retry

import (
	"cmp"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// Proxies report a host that is down in many ways, and some of those are also how a proxy or a site fails. For a host that has never worked,
// this file takes them to mean that the host cannot be reached.

const (
	// probeTime is enough for the operator to fail a proxy on three probes, and probePause spaces the tries meanwhile.
	probeTime, probePause = 3500 * time.Millisecond, 400 * time.Millisecond
	// firstPageTime lets a site that limits with 503 serve its first page to another request, which shows that it works.
	firstPageTime = 3 * time.Second
)

// closedTunnel reports whether the proxy has accepted a connection, and has closed it instead of opening a tunnel.
func closedTunnel(f *transport.Fault) bool {
	return f.Cause == transport.Closed && f.Progress == transport.Connected && !f.Reused
}

// mayBeDeadLink reports whether a proxy can report a host that is down by e.
func mayBeDeadLink(e *Event) bool {
	if e.wasInterrupted() {
		return false
	}
	return closedTunnel(&e.Fault) || e.Fault.Sign() == site.NoConnection
}

// hasWorked reports whether the host is known to have worked. SiteHasWorked alone leaves out the sessions of a vendor.
func hasWorked(a *exits.Assessment) bool { return a.SiteHasWorked || a.GroupHasWorked }

// readAsDeadLink turns a closed tunnel into a refused one, unless the proxy is the likelier cause. Only an inspected request can wait for
// a probe, so any other needs a proxy that serves other hosts.
func readAsDeadLink(e *Event, inspected bool) {
	if e.wasInterrupted() || !closedTunnel(&e.Fault) || hasWorked(&e.Assessment) {
		return
	}
	if !inspected && !e.ServesOthers {
		return
	}
	e.Fault.Cause = transport.TunnelRefused
	e.Fault.Status = http.StatusBadGateway
	if inspected {
		e.Sign = site.NoConnection
		e.NeedsProbe = !e.ServesOthers
	}
}

// probeWait keeps a request from failing before probes have shown whether its proxies are broken, as when a vendor renews its list. The
// request then waits for a working proxy like any other.
type probeWait struct {
	// until is zero before the first failure that needs a probe. applies says that the latest try was such a failure, and was before until.
	until   time.Time
	applies bool
}

// outlasts notes e, and reports whether the request goes on although the other rules have decided on a.
func (w *probeWait) outlasts(e *Event, a *Action, r *Request) bool {
	if e.NeedsProbe && w.until.IsZero() {
		w.until = e.Now.Add(probeTime)
	}
	if e.Kind != NoExit {
		w.applies = e.NeedsProbe && e.Now.Before(w.until) && e.Effort != breadth.Single
	}
	mayWait := r.Binding != Pinned && !r.BestEffort && !e.ClientLeft && e.Now.Add(probePause).Before(r.Deadline)
	if a.Step != Fail || !w.applies || !mayWait {
		return false
	}
	w.applies = false
	return true
}

// errorPages counts the responses in a row that may be a proxy's own error page, for a host that has never worked. They are judged like
// the site's, because some sites send 503 to some addresses. But they do not get the further tries that outlast a limit.
type errorPages struct {
	count int
	since time.Time
}

func (p *errorPages) update(e *Event) {
	switch {
	case e.Kind != Rejected:
	case e.MayBeErrorPage:
		p.count++
		p.since = cmp.Or(p.since, e.Now)
	default:
		*p = errorPages{}
	}
}

// showDeadLink reports whether the request has had enough of them, at the verdict e. A higher tier gets its chance first.
func (p *errorPages) showDeadLink(e *Event) bool {
	hasHadEnough := p.count >= e.MaxTries && e.Now.Sub(p.since) >= firstPageTime
	return hasHadEnough && !hasWorked(&e.Assessment) && !e.HasDearer
}
