package pagewatch

import (
	"cmp"
	"net/http"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

const (
	// blockRuleName is the name of a blockRule in logs and messages.
	blockRuleName = "unknown page"
	// maxRuleContent is the size up to which a whole page can be the text of its blockRule.
	maxRuleContent = 1 << 10
)

// blockRule is the rule that the gateway has made for a confirmed block page. It outlasts the finding,
// because blocks return. It implements site.Doubt.
type blockRule struct {
	// shape and match select the copies of the page. They do not change.
	shape
	match site.Match

	// mu is the mutex of the Stage, and guards the fields below.
	mu *sync.Mutex
	// replaced is the group of the earlier page that the check has requested. It is nil once the block
	// page has been told from the real ones (isBlock).
	replaced *group
	retries  retries
	// isByExit says that another exit has got the real page for a URL. Until then, every exit may get
	// the block page, as with maintenance, so its copies are not marked.
	isByExit bool
	// witness is the last exit that has got another page, unless it has got the block page since. It
	// stands in for isByExit if the requests keep their exits, so that none is retried.
	witness exits.Ref
}

// matchOf returns the match for the block page p, of which second is another copy. ruleText is as in
// gatewayapi.Page. It reports false if nothing tells the page from others.
func matchOf(p, second *page, ruleText string) (_ site.Match, found bool) {
	if p.target != "" {
		return site.Match{Header: &site.HeaderMatch{Name: "Location", Contains: p.target}}, true
	}

	var whole string
	if p.content == second.content && len(p.content) <= maxRuleContent {
		whole = p.content
	}
	text := cmp.Or(ruleText, whole)
	return site.Match{BodyContains: text}, text != ""
}

// newBlockRule returns nil if nothing tells the block page that c has confirmed from other pages.
func (s *Stage) newBlockRule(c *check, ruleText string) *blockRule {
	match, found := matchOf(c.page, c.second, ruleText)
	if !found {
		return nil
	}

	g, other := c.group, c.replaced
	b := &blockRule{shape: g.shape, match: match, mu: &s.mu}
	beganLater := g.first > other.first+2*manyURLs && g.size < other.size
	if g.status == http.StatusOK && !beganLater {
		b.replaced = other
	}
	return b
}

// isBlock reports whether the page is surely the block, and the one that it has replaced is the real
// page. A check shows only that one URL gets both, and all real pages may be one small shell.
func (b *blockRule) isBlock(h *host) bool {
	g := b.replaced
	if g != nil && (g.varies || g.size == large) {
		b.replaced = nil
	}
	return b.replaced == nil || g.urls <= manyURLs && len(h.groups) >= manyShapes
}

// selects reports whether the response is a copy of the block page. It waits only for the body of a
// response that could be one.
func (b *blockRule) selects(path string, resp *message.Response) bool {
	form, isPage := shapeOfResponse(&resp.Head, 1)
	if !isPage || form.status != b.status || form.isHTML != b.isHTML || form.size == large {
		return false
	}

	var body []byte
	if form.target == 0 {
		body = resp.Peek(site.BodyLimit).Content
		form, _ = shapeOfResponse(&resp.Head, int64(len(body)))
	}
	return b.isWithin(similarSize, form) && b.match.Matches(path, &resp.Head, func() []byte { return body })
}

func (s *Stage) reviewByBlockRule(r *control.Response) site.Summary {
	h, rule := s.blockRuleFor(r)
	if rule == nil {
		return r.Checked
	}

	isCopy, now := rule.selects(r.Request.Path, r.Response), s.o.Clock.Now()
	s.mu.Lock()
	defer s.mu.Unlock()

	switch exit := r.Try.Ref(); {
	case isCopy && exit == rule.witness:
		rule.witness = exits.Ref{}
	case !isCopy && r.Checked.Grade == site.Served && !r.Checked.Static:
		rule.witness = exit
	}
	if !isCopy {
		return r.Checked
	}

	if h.unknown != nil {
		h.unknown.last = now
	}
	if limit, statesWait := site.AsLimit(&r.Head, now); statesWait {
		return limit
	}

	if !rule.isBlock(h) {
		return r.Checked
	}

	summary := r.Checked
	summary.Doubt = rule
	summary.IsWorthRetry = !r.IsControl && rule.retries.allow(now)
	hasWitness := rule.witness != exits.Ref{} && rule.retries.inVain == 0
	if rule.isByExit || hasWitness && r.Try.IsBound() {
		summary = marked(summary, blockRuleName)
	}
	if !rule.retries.areInVain() { // The response must neither clear its exit nor become a control.
		summary.Grade = site.Erred
	}
	return summary
}

// blockRuleFor returns a nil rule if the host of r has none.
func (s *Stage) blockRuleFor(r *control.Response) (*host, *blockRule) {
	s.mu.Lock()
	defer s.mu.Unlock()

	h := s.hosts.Get(keyOf(r))
	if h == nil {
		return nil, nil
	}
	h.setSpec(r.Try.Site().Spec)
	return h, h.blockRule
}

// Settle implements site.Doubt.
func (b *blockRule) Settle(last site.Summary, wasRetried bool) (isResolved bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	isResolved = last.Outcome == site.Normal && last.Doubt == nil && last.Grade > site.Erred
	switch {
	case isResolved:
		b.retries.inVain = 0
		b.isByExit = true
	case wasRetried && last.Doubt == b:
		b.retries.inVain++
		b.isByExit = b.isByExit && !b.retries.areInVain()
	}
	return isResolved
}
