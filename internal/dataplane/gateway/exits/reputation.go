package exits

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// maxStrikes is for how many hosts in a row a proxy may fail before it is avoided for all.
	maxStrikes = 3
	// maxAvoidedHosts bounds the hosts for which one proxy is avoided.
	maxAvoidedHosts = 64
)

// reputation is what this gateway's own traffic has shown about a proxy. It only changes the order: a proxy that is avoided is still used
// when no other is left.
type reputation struct {
	everywhere timing.Backoff
	byHost     map[string]*timing.Backoff
	// strikes counts the hosts that strike has added to byHost since the last response through the proxy.
	strikes int
}

func (rep *reputation) avoided(host string, now time.Time) bool {
	b := rep.byHost[host]
	return rep.everywhere.Active(now) || b != nil && b.Active(now)
}

// keepsFailing reports whether the proxy is avoided because of more than one failure, which can be chance.
func (rep *reputation) keepsFailing(host string, now time.Time) bool {
	b := rep.byHost[host]
	return rep.everywhere.Repeated(now) || b != nil && b.Repeated(now)
}

func (rep *reputation) avoidFor(host string, now time.Time) {
	b := rep.byHost[host]
	if b == nil {
		if len(rep.byHost) == 0 || len(rep.byHost) >= maxAvoidedHosts {
			rep.byHost = map[string]*timing.Backoff{}
		}
		b = &timing.Backoff{}
		rep.byHost[strings.Clone(host)] = b
	}
	b.Fail(now)
}

// healthReport has the names of the proxies that have failed or worked since the last report.
type healthReport struct{ failing, working map[string]struct{} }

// avoid avoids p for every host, and asks the operator to probe it.
func (h *healthReport) avoid(p *proxy, now time.Time) {
	p.reputation.everywhere.Fail(now)
	h.failing[p.spec.Name] = struct{}{}
}

// strike avoids the proxy of t for its host, or for every host if it has failed several.
func (h *healthReport) strike(t *Try, now time.Time) {
	rep := &t.proxy.reputation
	if rep.byHost[t.host] == nil {
		rep.strikes++
	}
	rep.avoidFor(t.host, now)
	if rep.strikes >= maxStrikes {
		h.avoid(t.proxy, now)
	}
}

// noteData credits the proxy of t with what the site has sent since the last call. While new connections to a proxy fail, an old one
// does not vouch for it.
func (h *healthReport) noteData(t *Try, now time.Time) {
	if !t.activity.hasNews() {
		return
	}
	rep := &t.proxy.reputation
	if first := t.activity.takeNews(); first {
		rep.strikes = 0
		rep.everywhere.Succeed(now)
		if b := rep.byHost[t.host]; b != nil && !b.Active(now) {
			delete(rep.byHost, t.host)
		}
	}
	if !rep.everywhere.Active(now) && !t.proxy.removed {
		h.working[t.spec.Name] = struct{}{}
	}
}

func (h *healthReport) fill(r *gatewayapi.Report) {
	r.Probe = slices.Collect(maps.Keys(h.failing))
	r.Working = slices.Collect(maps.Keys(h.working))
	clear(h.failing)
	clear(h.working)
}
