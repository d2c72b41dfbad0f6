package server

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// bansOf converts the bans in a gateway's report. It skips malformed bans and does not reject the
// report, because the rest of the report keeps leases alive.
func bansOf(reported []gatewayapi.Ban) (bans []lease.GatewayBan) {
	for _, b := range firstOf(reported, gatewayapi.MaxBans) {
		if name, ok := parseObjectKey(b.Name); ok && hostlist.IsCanonical(b.Host) {
			bans = append(bans, lease.GatewayBan{
				Proxy: name, ID: b.ID, Principal: b.Principal, Host: b.Host,
				Trial: b.Trial, TrialAfter: b.TrialAfter.Duration(),
			})
		}
	}
	return bans
}

// blocksOf returns the proxy groups that a gateway reports as blocked by a site, without malformed
// entries.
func blocksOf(in *gatewayapi.Report) (blocks []lease.Block) {
	for _, b := range in.Blocked[:min(len(in.Blocked), gatewayapi.MaxBlockedGroups)] {
		if hostlist.IsCanonical(b.Host) {
			group := fleet.GroupWithID(b.Namespace, b.Group)
			blocks = append(blocks, lease.Block{
				Group:     group,
				Host:      b.Host,
				Principal: b.Principal,
				NextTrial: b.NextTrial.Duration(),
				ByVendor:  b.ByVendor,
			})
		}
	}
	return blocks
}

// maxReportedCount bounds each count of connections, requests or exits that a gateway reports, so
// that the sum of such counts cannot overflow.
const maxReportedCount = 1 << 20

// movedUpOf returns the connections in a gateway's report that use a more expensive tier of proxies
// although a cheaper tier might serve them. It leaves out malformed entries.
func movedUpOf(in *gatewayapi.Report) (moved []lease.MovedUp) {
	for _, m := range in.MovedUp[:min(len(in.MovedUp), gatewayapi.MaxMovedUp)] {
		who := Principal{Namespaces: m.Principal.Namespaces, Selector: m.Principal.Selector}
		q := lease.Query{
			Namespaces: m.Filter.Namespaces,
			Selector:   m.Filter.Selector,
			Target:     m.Host,
			Schemes:    lease.AllSchemes,
		}
		if m.Count > 0 && m.Tier <= policy.TopTier && hostlist.IsCanonical(m.Host) && who.admits(&q) {
			moved = append(moved, lease.MovedUp{
				Query: q,
				Tier:  m.Tier,
				Count: min(m.Count, maxReportedCount),
				Bars:  m.Bars,
			})
		}
	}
	return moved
}

// hostWaitsOf returns the requests that wait at a gateway, according to its report, and that a new
// exit could serve.
func hostWaitsOf(in *gatewayapi.Report) (waits []lease.HostWait) {
	for _, w := range waitingOf(in) {
		if w.Cause == gatewayapi.ForExit || w.Cause == gatewayapi.ForPause {
			waits = append(waits, lease.HostWait{Host: w.Host, Count: w.Count})
		}
	}
	return waits
}
