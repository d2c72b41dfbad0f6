package lease

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Block says that a site refuses every exit of a group of proxies.
type Block struct {
	Group fleet.Group
	// Host is one canonical host name of the site.
	Host string
	// Principal is the principal whose request revealed that the site refuses the group.
	Principal string
	// NextTrial is the time left until a request tests again whether the site accepts the blocked
	// group of proxies.
	NextTrial time.Duration
	// ByVendor says that the group's vendor does not allow the site, which has refused nothing.
	ByVendor bool
}

// blockKey identifies a Block by the group of proxies and by the key (site.Site.Key) of the site
// that refuses them.
type blockKey struct {
	group fleet.Group
	site  string
}

func keyOfBlock(sites *site.Index, group fleet.Group, host string) blockKey {
	return blockKey{group, sites.Find(group.Namespace, host).Key}
}

// reportedBlocks holds the Blocks (groups of proxies that a site refuses) from one gateway's report.
type reportedBlocks struct {
	at    time.Time
	byKey map[blockKey]Block
}

// blockTable holds, by gateway, the groups of proxies that the gateway reports as blocked by a
// site. They are not saved in the store, because every report that is not Uncounted repeats them.
type blockTable map[string]reportedBlocks

// record replaces the list of blocked proxy groups of the gateway that has sent the report r.
func (t blockTable) record(r *GatewayReport, sites *site.Index, now time.Time) {
	if r.Uncounted && !r.Leaving {
		return
	}
	if r.Leaving || len(r.Blocked) == 0 {
		delete(t, r.Gateway)
		return
	}

	byKey := make(map[blockKey]Block, len(r.Blocked))
	for _, b := range r.Blocked {
		byKey[keyOfBlock(sites, b.Group, b.Host)] = b
	}
	t[r.Gateway] = reportedBlocks{at: now, byKey: byKey}
}

// expire forgets the blocked proxy groups that a gateway has reported, if that gateway has not
// reported for GatewaySilence.
func (t blockTable) expire(now time.Time) {
	if len(t) > 0 {
		maps.DeleteFunc(t, func(_ string, r reportedBlocks) bool { return now.Sub(r.at) > GatewaySilence })
	}
}

// forget forgets that the site of host refuses the proxies of group, or that any site does if host
// is empty.
func (t blockTable) forget(sites *site.Index, group fleet.Group, host string) {
	for _, r := range t {
		if host == "" {
			maps.DeleteFunc(r.byKey, func(key blockKey, _ Block) bool { return key.group == group })
		} else {
			delete(r.byKey, keyOfBlock(sites, group, host))
		}
	}
}

func (t blockTable) has(key blockKey) bool {
	for _, r := range t {
		if _, blocked := r.byKey[key]; blocked {
			return true
		}
	}
	return false
}

// covers reports whether a gateway has reported that the site of target blocks the proxies of group.
func (t blockTable) covers(sites *site.Index, group fleet.Group, target policy.Target) bool {
	if len(t) == 0 || target.Host == "" {
		return false
	}
	return t.has(keyOfBlock(sites, group, target.Host)) ||
		target.Site != "" && t.has(keyOfBlock(sites, group, target.Site))
}

// blockedFor returns a function that reports whether the site of target refuses the whole group
// that a proxy belongs to.
func (t blockTable) blockedFor(sites *site.Index, target policy.Target) func(*fleet.Proxy) bool {
	return func(p *fleet.Proxy) bool { return t.covers(sites, p.Group(), target) }
}

// of returns the cases in which a site refuses a whole group of proxies. It returns those that
// principal's requests have run into, or all if principal is empty. If several gateways report the
// same case, the report with the earliest NextTrial is used.
func (t blockTable) of(principal string, now time.Time) map[blockKey]Block {
	merged := map[blockKey]Block{}
	for _, r := range t {
		for key, b := range r.byKey {
			if principal != "" && b.Principal != principal {
				continue
			}
			b.NextTrial = max(0, b.NextTrial-now.Sub(r.at))
			if other, known := merged[key]; !known || b.NextTrial < other.NextTrial {
				merged[key] = b
			}
		}
	}
	return merged
}

// Blocks returns the cases in which a site refuses a whole group of proxies, sorted by host and group.
// It returns those that principal's requests have run into, or all if principal is empty. It leaves out
// the groups in which keep selects no proxy. keep must be quick and must not call the ledger.
func (l *Ledger) Blocks(principal string, keep func(*fleet.Proxy) bool) (blocks []Block) {
	l.mu.Lock()
	defer l.mu.Unlock()

	met := l.roster.blocks.of(principal, l.begin())
	if len(met) == 0 {
		return nil
	}

	visible := map[fleet.Group]bool{}
	for _, s := range l.roster.seats {
		if group := s.proxy.Group(); !visible[group] && keep(s.proxy) {
			visible[group] = true
		}
	}

	for _, b := range met {
		if visible[b.Group] {
			blocks = append(blocks, b)
		}
	}

	slices.SortFunc(blocks, func(a, b Block) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Group.Namespace, b.Group.Namespace),
			cmp.Compare(a.Group.ID(), b.Group.ID()))
	})
	return blocks
}
