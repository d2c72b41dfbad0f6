package server

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
)

// memoryInterval is how often a gateway gets what was added to the memory. It needs that only once
// the present crawl has been over for pace.CrawlGap.
const memoryInterval = time.Minute

// isWholeSite reports whether key is that of a site that learns. The limit of a section, an owner, a
// login or a platform applies only once the gateway has seen whom it covers, so it is not remembered.
func isWholeSite(sites *site.Index, key pace.Key, host string) bool {
	governing := sites.Find(key.Namespace, host)
	return hostlist.IsCanonical(host) && governing.Key == key.Site && governing.Learns()
}

// rememberRate takes what the scheduler has learned.
func (g *gatewayProtocol) rememberRate(l pace.Lesson) {
	switch {
	case !isWholeSite(g.o.Sites.Index(), l.Key, l.Host):
	case l.Rate == nil:
		g.o.Memory.DropRate(l.Namespace, l.Site)
	default:
		for _, principal := range l.Principals {
			crawl := gatewayapi.Crawl{Namespace: l.Namespace, Site: l.Site, Principal: principal}
			g.o.Memory.SetRate(crawl, l.Host, l.Rate, g.o.Clock.Now())
		}
	}
}

// rememberTreatments takes those of a report, apart from malformed ones.
func (g *gatewayProtocol) rememberTreatments(r *gatewayapi.Report) {
	for _, t := range firstOf(r.Treatments, gatewayapi.MaxTreatments) {
		isBounded := max(len(t.Namespace), len(t.Principal), len(t.Name), len(t.ID)) <= maxPauseBytes
		if isBounded && isWholeSite(g.o.Sites.Index(), pace.Key{Namespace: t.Namespace, Site: t.Site}, t.Host) {
			g.o.Memory.Treat(&t, g.o.Clock.Now())
		}
	}
}

// memoryFeed keeps the memory of one gateway up to date.
type memoryFeed struct {
	memory *sitememory.Memory
	sent   sitememory.Version
	// checked is when the memory was last checked for additions and for old entries. It is zero
	// before the snapshot.
	checked time.Time
}

// next returns the memory for the next update, or nil if the gateway needs none.
func (f *memoryFeed) next(now time.Time) *gatewayapi.Memory {
	isSnapshot, isDue := f.checked.IsZero(), now.Sub(f.checked).Abs() >= memoryInterval
	if isDue {
		f.memory.Expire(now)
		f.checked = now
	}

	version := f.memory.Version()
	if isSnapshot || isDue && version != f.sent || version.Withdrawals != f.sent.Withdrawals {
		f.sent = version
		return f.memory.ForGateways()
	}
	return nil
}
