package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// verdictLag is for how long a proxy under load may have been broken before its probes show that.
const verdictLag = 15 * time.Second

// Excuse follows the verdict that the proxies with those IDs fail their probes. Their recent errors were then their own, and show neither
// an outage nor a limit of a site. The proxies are usable as soon as they are healthy again.
func (t *Table) Excuse(proxies map[string]bool, now time.Time) {
	for s := range t.troubled {
		for id, x := range s.exits {
			if proxies[id] && now.Sub(x.seen) < verdictLag {
				excuse(s, x, now)
			}
		}
	}
}

func excuse(s *Site, x *exit, now time.Time) {
	if n := s.notes[gatewayapi.Errs]; mayBeProxys(n.sign) && now.Sub(n.first) < verdictLag {
		delete(s.notes, gatewayapi.Errs)
	}
	if x.phase == paused && mayBeProxys(x.rejectionRun.sign) {
		x.forget()
		delete(s.paused, x.ID)
	}
	x.excused = now
	explainsOutage := len(s.paused) == 0 || s.history.lastExit == x.ID
	if explainsOutage && mayBeProxys(s.history.suspectedOutage.paused) {
		s.history.suspectedOutage = suspectedOutage{}
	}
}

// isExcused reports whether the proxy of i has turned out to be its cause.
func (i *episode) isExcused() bool { return mayBeProxys(i.sign) && i.exit.excused.After(i.began) }

// mayBeProxys reports whether a broken proxy can cause that sign.
func mayBeProxys(sign site.Sign) bool {
	isError := sign.Outcome == site.Failed || sign.Outcome == site.Unreachable
	return isError && !sign.HasRetryAfter
}
