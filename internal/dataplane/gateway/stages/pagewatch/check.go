package pagewatch

import (
	"context"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

const (
	// turnWait is how long a request that checks for a block page may be queued at a paced site.
	turnWait = time.Minute
	// fetchTime is how long a request that checks for a block page may take in all.
	fetchTime = 90 * time.Second
)

// check is a test of a suspected block page. It requests an earlier page of the host through the
// exit that got the suspected page.
type check struct {
	host    *host
	group   *group
	page    *page
	exit    exit
	client  *exits.Client
	filters pipeline.Filters
	// earlier is the sample whose page the check requests. It is an element of samples.
	earlier *sample
	// replaced is the group of earlier.
	replaced *group
	// samples has the sample pages from the host's groups of responses other than the suspected group.
	samples []*sample
	// everywhere says that the crawl has lately got nothing but the suspected block page.
	everywhere bool
	// repeats is the unknown block page for which this check repeats an earlier check. It is nil
	// for a first check.
	repeats *unknownPage
	// second is the copy of the suspected page that the check has got.
	second *page
	// sent counts the requests that the check has sent so far.
	sent int
	// log lists those requests in the record of the request that has caused the check.
	log *requestlog.Series
}

func (c *check) reason() requestlog.Reason {
	if c.repeats != nil {
		return requestlog.RecheckUnknownPage
	}
	return requestlog.CheckUnknownPage
}

// cost returns how many requests to the site the check c can need.
func (c *check) cost() int {
	if c.earlier.hadLogin() {
		return 2
	}
	return 1
}

func (s *Stage) start(c *check) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.life.Err() != nil {
		return
	}

	s.checks.Go(func() {
		defer failure.Recover(s.o.Log, "checking a page")
		if c.repeats != nil {
			s.repeat(c)
			return
		}

		var found *gatewayapi.Page
		defer func() { s.finish(c, found) }()
		found = s.run(c)
	})
}

// run carries out the check, and describes the suspected page if it turns out to be served whatever
// the URL. Otherwise it returns nil.
func (s *Stage) run(c *check) *gatewayapi.Page {
	second, status := s.fetch(c, c.exit)
	if status != c.group.status || second.text != c.page.text {
		return nil
	}
	c.second = second
	if pageOf(&c.earlier.response, c.earlier.body).text == c.page.text {
		// The sample page already had the suspected text when it was first served, and only its
		// size was different.
		return nil
	}
	if c.earlier.hadLogin() && s.mayLackLogin(c) {
		return nil
	}
	if c.page.target != "" {
		return &gatewayapi.Page{Redirect: true, RuleText: c.page.ruleTarget(c.host.host)}
	}

	var good []*page
	for _, taken := range c.samples {
		if p := pageOf(&taken.response, taken.body); p.text != c.page.text && p.content != "" {
			good = append(good, p)
		}
	}
	return &gatewayapi.Page{Title: c.page.title, RuleText: c.page.ruleText(second, good)}
}

// mayLackLogin reports whether the check may have got the suspected page only because it has sent
// no cookies.
func (s *Stage) mayLackLogin(c *check) bool {
	if c.everywhere { // Every exit gets the suspected page, so no exit is left to compare with.
		return c.page.mayAskForLogin()
	}
	other, status := s.fetch(c, c.earlier.exit)
	return status == 0 || other.text == c.page.text
}

// fetch requests the earlier page that the check c uses as its sample, through the given exit. The
// request is paced and billed. It is pinned to that exit, so it is never repeated, and is no
// evidence against the exit. The status is 0 if there was no normal response.
func (s *Stage) fetch(c *check, through exit) (_ *page, status int) {
	ctx, cancel := context.WithCancel(s.life)
	defer cancel()
	defer s.o.Clock.AfterFunc(fetchTime, cancel).Stop()

	m := c.earlier.request
	m.Head = m.Clone()
	client := exits.Client{
		Principal: c.client.Principal, Password: c.client.Password, Filter: c.client.Filter,
		Selector: c.client.Selector, Mirror: c.client.Mirror,
		Pin: through.proxy, Wait: turnWait,
	}
	req := &pipeline.Request{
		Request:   &m,
		From:      &client,
		SiteHost:  c.host.host,
		Inspected: true,
		Affinity:  through.id,
		Filters:   c.filters,
	}
	req.Reason = send.PageCheck
	req.Record.Begin(m.Method, m.Path, s.o.Clock.Now())
	if c.filters.Check(req) != nil {
		return nil, 0
	}

	resp, failed := s.next.RoundTrip(ctx, req)
	if req.LastTry != nil && failed != failure.NothingFree {
		// Only a request that was really sent is counted.
		c.sent++
		c.log.AddTries(c.reason(), &req.Record)
		s.o.Usage.AddControl(req.LastTry.UsageKey(), site.Summary{Classification: req.Classification}, failed == nil)
	}

	if failed != nil {
		return nil, 0
	}
	defer resp.Body.Close()

	if req.Classification.Result != site.OK || resp.Status >= http.StatusInternalServerError {
		return nil, 0
	}

	p := pageOf(&resp.Head, resp.Peek(site.BodyLimit).Content)
	resp.Copy(site.BodyLimit) // Reading the body leaves its connection usable.
	return p, resp.Status
}

func (s *Stage) finish(c *check, found *gatewayapi.Page) {
	s.mu.Lock()
	defer s.mu.Unlock()

	h, g := c.host, c.group
	h.checking = false
	if c.sent == 0 {
		return
	}

	h.lastCheck = h.responses
	if found == nil { // Soft 404s and empty results go on for the whole crawl, so they get ever fewer checks.
		g.nextReading = g.urls + min(g.urls, longestGap)
		return
	}

	described := &losses.UnknownPage{Host: h.host, Status: g.status, Page: *found}
	g.shares.revoke(described)
	h.unknown = &unknownPage{
		shape:     g.shape,
		text:      c.page.text,
		described: described,
		responses: g.alike,
		since:     g.since,
		last:      h.seen,
		recovery:  newRecovery(c),
	}
	s.flagged[h.key] = true

	if h.blockRule = s.newBlockRule(c, found.RuleText); h.blockRule != nil {
		s.hasBlockRules.Store(true)
	}
}
