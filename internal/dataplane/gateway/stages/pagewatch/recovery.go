package pagewatch

import (
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// repeatAfter is the interval at which a check is repeated while a host sends both copies of its
// block page and other pages.
const repeatAfter = time.Minute

// recovery decides when the check of an unknown block page is repeated. Without such repetitions,
// the true 404s of a site that once sent 404 for everything would keep its finding alive for ever.
type recovery struct {
	// check is a copy of the check that found the block page, but with the client and the exit that
	// got the latest copy of the page. Another exit may never have been blocked.
	check check
	// checked is when the last check of the block page began.
	checked time.Time
	// repeated says that the check which found the block page has been repeated at least once.
	repeated bool
	// streak counts the copies of the block page since the host last sent another page.
	streak int
	// wasDown says that the host has sent manyURLs copies of its block page in a row since the last
	// check, so that a different page is a sign of recovery.
	wasDown bool
	// pending counts the copies of the block page that each epx run has got since the running check
	// began.
	pending shares
}

func newRecovery(c *check) recovery {
	// The body is dropped, because the finding outlasts the sample, and the body is counted in the
	// memory budget only while the sample is kept.
	earlier := *c.earlier
	earlier.body = nil

	h := c.host
	r := recovery{
		checked: h.seen,
		check:   check{host: h, group: c.group, exit: c.exit, client: c.client, filters: c.filters, earlier: &earlier},
	}
	if len(h.groups) > 0 && h.groups[0] == c.group {
		r.streak = h.run
		r.wasDown = h.run >= manyURLs
	}
	return r
}

func (r *recovery) noteCopy(req *pipeline.Request) {
	r.streak++
	r.wasDown = r.wasDown || r.streak >= manyURLs
	if through := exitOf(req); r.check.earlier.mayFetchThrough(through) {
		r.check.exit, r.check.client, r.check.filters = through, req.From, req.Filters
	}
}

// noteOtherPage records that the host has sent a page which is not a copy of the block page u. It
// returns the check of u that should be repeated now to see whether the block has ended, or nil.
func (s *Stage) noteOtherPage(h *host, u *unknownPage) *check {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &u.recovery
	r.streak = 0

	isDue := r.wasDown || h.seen.Sub(r.checked) >= repeatAfter
	isPaidFor := !r.repeated || h.mayCheck(1)
	if h.unknown != u || h.checking || !isDue || !isPaidFor {
		return nil
	}

	h.checking = true
	r.checked = h.seen
	c := r.check
	c.repeats = u
	return &c
}

// repeat repeats the check of an unknown block page, and ends the finding if the earlier page works
// again.
func (s *Stage) repeat(c *check) {
	works := false
	defer func() { s.finishRepeat(c, works) }()
	p, status := s.fetch(c, c.exit)
	works = status != 0 && status < http.StatusBadRequest && p.text != c.repeats.text
}

func (s *Stage) finishRepeat(c *check, works bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, u := c.host, c.repeats
	pending := u.recovery.pending
	u.recovery.pending = nil
	h.checking = false
	if c.sent == 0 {
		return
	}

	h.lastCheck = h.responses
	u.recovery.repeated = true
	u.recovery.wasDown = false
	if !works || h.unknown != u {
		return
	}

	h.endUnknown()
	// The copies of the suspected block page that arrived while the check was running count as real
	// pages, unless a later check says otherwise.
	pending.restore(u.described)
	for _, share := range pending {
		c.group.shares.add(share.run, share.responses)
	}
}

// endUnknown ends the host's finding of an unknown block page. The search for that page starts
// again from the beginning, in case it is a block after all.
func (h *host) endUnknown() {
	for _, g := range h.groups {
		if h.unknown.isWithin(similarSize, g.shape) {
			g.urls, g.nextReading = 0, manyURLs
			g.alike, g.since = 0, h.seen
		}
	}
	h.unknown = nil
}

// Unban ends the findings of unknown block pages for the targets that the orders name. An order
// without a target ends the findings whose page last came through the order's proxy.
func (s *Stage) Unban(orders []gatewayapi.Unban) {
	if len(orders) == 0 {
		return
	}

	type namespacedName struct{ namespace, name string }
	sites := s.o.Sites.Index()
	targets, proxies := map[namespacedName]bool{}, map[string]bool{}
	for _, order := range orders {
		namespace, _, _ := strings.Cut(order.Name, "/")
		if order.Target == "" {
			proxies[order.Name] = true
			continue
		}
		targets[namespacedName{namespace, order.Target}] = true
		targets[namespacedName{namespace, sites.Find(namespace, order.Target).Key}] = true
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.flagged {
		h := s.hosts.Get(k)
		if h == nil || h.unknown == nil {
			continue
		}

		isMeant := proxies[h.unknown.recovery.check.exit.proxy]
		for name := range (policy.Target{Host: k.host, Site: sites.Find(k.namespace, k.host).Key}).Names() {
			isMeant = isMeant || targets[namespacedName{k.namespace, name}]
		}

		if isMeant {
			h.endUnknown()
			h.blockRule = nil
		}
	}
}
