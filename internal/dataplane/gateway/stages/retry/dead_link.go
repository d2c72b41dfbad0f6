package retry

import (
	"cmp"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// Proxies report a host that is down in many ways, and some of those ways look the same as a
// failure of the proxy or of the site. If the host has never worked, the rules in this file take
// such a failure to mean that the host cannot be reached.

// firstPageTime is the minimum time before repeated error pages are taken for a dead link. In that time,
// a site that signals rate limits with 503 can serve its first page to another request, which shows
// that the site works.
const firstPageTime = 3 * time.Second

// closedTunnel reports whether the proxy has accepted a connection, and has closed it instead of
// opening a tunnel.
func closedTunnel(f *transport.Fault) bool {
	return f.Cause == transport.Closed && f.Progress == transport.Connected && !f.Reused
}

// mayBeDeadLink reports whether the failure e is one of the ways in which a proxy reports that a
// host is down.
func mayBeDeadLink(e *Event) bool {
	if e.wasInterrupted() {
		return false
	}
	return closedTunnel(&e.Fault) || e.Fault.Sign() == site.NoConnection
}

// hasWorked reports whether the host is known to have worked. It also checks GroupHasWorked,
// because SiteHasWorked does not cover sessions through a vendor.
func hasWorked(a *exits.Assessment) bool { return a.SiteHasWorked || a.GroupHasWorked }

// readAsDeadLink changes e from "the proxy has closed the connection instead of opening a tunnel"
// to "the proxy could not reach the host", unless the proxy is the likelier cause. Only an
// inspected request can wait for a health probe of the proxy. For any other request, e is therefore
// changed only if the proxy serves other hosts.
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

// noteErrorPage counts the responses in a row that may be a proxy's own error page. They are judged as
// if they came from the site, because some sites send 503 to some addresses.
func (s *State) noteErrorPage(e *Event) {
	switch {
	case e.Kind != Rejected:
	case e.MayBeErrorPage:
		s.tries.charge(errorPages)
		s.firstErrorPage = cmp.Or(s.firstErrorPage, e.Now)
	default:
		s.tries.refund(errorPages)
		s.firstErrorPage = time.Time{}
	}
}

// showsDeadLink reports, when the verdict e arrives, whether the request has had enough error pages
// to conclude that its host is down. It then gets none of the further tries that are meant to outlast a
// rate limit. It reports false while a higher tier of proxies can still be tried.
func (s *State) showsDeadLink(e *Event) bool {
	hasHadEnough := s.left(errorPages) <= 0 && e.Now.Sub(s.firstErrorPage) >= firstPageTime
	return hasHadEnough && !hasWorked(&e.Assessment) && !e.HasDearer
}
