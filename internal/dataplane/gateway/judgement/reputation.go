package judgement

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// maxStrikes is for how many hosts in a row a proxy may fail before it is avoided for all hosts.
	maxStrikes = 3
	// maxAvoidedHosts bounds the hosts for which one proxy is avoided.
	maxAvoidedHosts = 64
)

// Reputation says whether a proxy has recently failed this gateway. It only changes the order of
// the proxies: an avoided proxy is still used when no other is left.
type Reputation struct {
	everywhere timing.Backoff
	byHost     map[string]*timing.Backoff
	// strikes counts the hosts that Health.Strike has added to byHost since the last response
	// through the proxy. A failure at a host that is already in byHost does not count.
	strikes int
}

// IsAvoided reports whether the proxy is avoided for host.
func (r *Reputation) IsAvoided(host string, now time.Time) bool {
	backoff := r.byHost[host]
	return r.everywhere.Active(now) || backoff != nil && backoff.Active(now)
}

// IsAvoidedEverywhere reports whether the proxy is avoided for all hosts.
func (r *Reputation) IsAvoidedEverywhere(now time.Time) bool { return r.everywhere.Active(now) }

// KeepsFailing reports whether the proxy is avoided for host because of more than one failure. A
// single failure can be chance.
func (r *Reputation) KeepsFailing(host string, now time.Time) bool {
	backoff := r.byHost[host]
	return r.everywhere.Repeated(now) || backoff != nil && backoff.Repeated(now)
}

// AvoidFor avoids the proxy for host, but not for other hosts.
func (r *Reputation) AvoidFor(host string, now time.Time) {
	backoff := r.byHost[host]
	if backoff == nil {
		if len(r.byHost) == 0 || len(r.byHost) >= maxAvoidedHosts {
			r.byHost = map[string]*timing.Backoff{}
		}
		backoff = &timing.Backoff{}
		r.byHost[strings.Clone(host)] = backoff
	}
	backoff.Fail(now)
}

// Health has the names of the proxies that have failed or worked since the last report, or whose
// health is in doubt (reach.go).
type Health struct {
	failing map[string]struct{}
	working map[string]struct{}
	doubted map[string]struct{}
	byGroup map[string]*groupReach
}

// Avoid avoids the proxy of sub for every host, and asks the operator to probe it.
func (h *Health) Avoid(sub *Subject, now time.Time) {
	sub.Proxy.Reputation.everywhere.Fail(now)
	h.failing[sub.Spec.Name] = struct{}{}
}

// Strike avoids the proxy of sub for its host, or for every host if it has failed several hosts in
// a row.
func (h *Health) Strike(sub *Subject, now time.Time) {
	r := &sub.Proxy.Reputation
	if r.byHost[sub.Host] == nil {
		r.strikes++
	}
	r.AvoidFor(sub.Host, now)
	if r.strikes >= maxStrikes {
		h.Avoid(sub, now)
	}
}

// Responded notes that the first data of the site has arrived through the try sub. That does not
// end a running backoff of its proxy, because the try may have begun before the failure that caused
// the backoff.
func (h *Health) Responded(sub *Subject, now time.Time) {
	r := &sub.Proxy.Reputation
	r.strikes = 0
	h.noteResponse(sub, now)
	r.everywhere.Succeed(now)
	if backoff := r.byHost[sub.Host]; backoff != nil && !backoff.Active(now) {
		delete(r.byHost, sub.Host)
	}
}

// Works tells the operator that data flows through the proxy of sub. While new connections to a
// proxy fail, data on an old connection does not count as proof that the proxy works.
func (h *Health) Works(sub *Subject, now time.Time) {
	if !sub.Proxy.Reputation.everywhere.Active(now) {
		h.working[sub.Spec.Name] = struct{}{}
	}
}

// Report adds the names of the failing, working and doubted proxies to r, and then forgets them.
func (h *Health) Report(r *gatewayapi.Report) {
	r.Probe = slices.Collect(maps.Keys(h.failing))
	r.Working = slices.Collect(maps.Keys(h.working))
	r.Doubted = slices.Collect(maps.Keys(h.doubted))
	clear(h.doubted)
	clear(h.failing)
	clear(h.working)
}
