package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// verdictLag is how long a proxy under load may have been broken before its probes show that.
const verdictLag = 15 * time.Second

// Excuse follows the verdict that the proxies with those IDs fail their probes. Their recent errors
// were then their own, and show neither an outage nor a limit of a site. The proxies are usable as
// soon as they are healthy again.
func (t *Table) Excuse(proxies map[string]bool, now time.Time) {
	for s := range t.troubled {
		for id, x := range s.exits {
			if proxies[id] && now.Sub(x.seen) < verdictLag {
				excuse(s, x, now)
			}
		}
	}
}

// excuse drops what the errors of x have left in s.
func excuse(s *Site, x *exit, now time.Time) {
	if n := s.findings.Note(gatewayapi.Errs); mayComeFromProxy(n.Sign) && now.Sub(n.First) < verdictLag {
		s.findings.Withdraw(gatewayapi.Errs)
	}
	if x.phase == paused && mayComeFromProxy(x.rejectionRun.sign) {
		x.forget()
		delete(s.paused, x.ID)
	}
	x.excused = now

	explainsOutage := len(s.paused) == 0 || s.history.lastExit == x.ID
	if explainsOutage && mayComeFromProxy(s.history.suspectedOutage.paused) {
		s.history.suspectedOutage = suspectedOutage{}
	}
}

// isExcused reports whether the proxy of ep has turned out to be the cause of ep.
func (ep *episode) isExcused() bool {
	return mayComeFromProxy(ep.sign) && ep.exit.excused.After(ep.began)
}

// mayComeFromProxy reports whether a broken proxy can cause that kind of failure.
func mayComeFromProxy(sign site.Sign) bool {
	isError := sign.Outcome == site.Failed || sign.Outcome == site.Unreachable
	return isError && !sign.HasRetryAfter
}
