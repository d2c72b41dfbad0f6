// Package pagewatch finds out when the rules misjudge a site's pages. It bans nothing. It has two
// findings:
//
//   - A block page that no rule knows. Each response has a shape, such as its status and size,
//     which is known without reading the body (shape.go). A host's responses are grouped by their
//     shapes (host.go). If a group is large, a few of its pages are read (page.go). If different
//     URLs have the same text, a check fetches an earlier page of another shape through the same
//     exit (check.go). If that has the text too, the URL is not the cause. The check is repeated
//     once the host serves other pages again (recovery.go).
//   - A rule of the user's that matches every response (findings.go), or an expected text that the
//     site's pages have lost (absence.go).
//
// It also reviews each response before package retry acts on it (review.go). A review can doubt a copy
// of such a block page (block_rule.go), and can turn the lack of an expected text from evidence
// against the exit into a mere doubt (texts.go).
//
// Each principal has its own records, so no principal learns anything about another's pages.
package pagewatch

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxGroups bounds the sum of the hosts and their groups of similar responses that are kept for
	// one principal.
	maxGroups = 8 << 10
	// maxSampleBytes bounds the bytes of one principal's samples.
	maxSampleBytes = 4 << 20
	// retention is how long a host's record, a sample page and a finding are kept after their last
	// response.
	retention = time.Hour
)

// Options configure a Stage. All are required.
type Options struct {
	Sites *site.Holder
	Usage *accounting.Usage
	// Memory bounds the samples of all principals.
	Memory *memory.Cache
	// Shared reports whether the gateway serves more than one principal.
	Shared func() bool
	Clock  clock.WithDelayedExecution
	Log    logr.Logger
}

// Stage is the pipeline stage that watches responses for pages which the rules misjudge. It is safe
// for concurrent use.
type Stage struct {
	o    Options
	next pipeline.Stage
	// life is the context of all checks. Stop cancels it.
	life   context.Context //nolint:containedctx // checks outlive the requests that cause them
	end    context.CancelFunc
	checks sync.WaitGroup
	// hasBlockRules says that some host may have a blockRule.
	hasBlockRules atomic.Bool

	// mu guards the fields below, and also the contents of each host and of its groups.
	mu      sync.Mutex
	hosts   fair.LRU[key, *host]
	samples fair.LRU[*group, *sample]
	// flagged has the hosts that may have a finding.
	flagged map[key]bool
}

type key struct {
	principal string
	namespace string
	host      string
}

// New returns the stage that watches for misjudged pages. The caller must stop it with Stop.
func New(o Options, next pipeline.Stage) *Stage {
	s := &Stage{o: o, next: next, flagged: map[key]bool{}}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// Stop cancels the checks, and blocks until they have ended.
func (s *Stage) Stop() {
	s.mu.Lock()
	s.end()
	s.mu.Unlock()
	s.checks.Wait()
}

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	resp, failed := s.next.RoundTrip(ctx, req)
	switch {
	case !req.Inspected, req.Responses == 0, req.From.Pin != "":
	case req.Classification.Result != site.OK:
		s.countBlocked(req)
	case failed == nil:
		s.watch(req, resp)
	}
	return resp, failed
}

// watch examines a response that the rules have classified as normal. It copies and reads bodies
// without holding the mutex.
func (s *Stage) watch(req *pipeline.Request, resp *message.Response) {
	req.Tracked.NoteRedirect(&resp.Head) // Only a response that counts as a page may be revoked later.
	h, g, needs := s.count(req, resp)
	if needs.sample {
		s.keep(h, g, sampleOf(req, resp))
	}

	var c *check
	if needs.reading {
		p := pageOf(&resp.Head, bodyOf(req, resp))
		if s.countCopy(h, g, needs.unknown, req, p) {
			return
		}
		c = s.compare(h, g, req, p)
	}
	if c == nil && needs.unknown != nil && resp.Status == http.StatusOK {
		c = s.noteOtherPage(h, needs.unknown)
	}
	if c != nil {
		c.log = &requestlog.Series{}
		req.Record.AddOwn(c.log, req.Record.Tries())
		resp.Body = &closeHook{Body: resp.Body, closed: func() { s.start(c) }}
	}
}

func (s *Stage) count(req *pipeline.Request, resp *message.Response) (*host, *group, needs) {
	form, watched := shapeOf(req, &resp.Head)
	s.mu.Lock()
	defer s.mu.Unlock()

	h := s.hostOfLocked(req)
	if !h.rule.refuted && resp.Status/100 == 2 {
		// A static file or a redirect does not refute a rule for pages, which would not match it
		// however wrong the rule is.
		h.rule.refuted = watched || !site.Static(req.Path, &resp.Head)
	}
	if h.spec != nil && resp.Status == http.StatusOK && site.IsHTML(&resp.Head) {
		h.rule.found |= h.spec.TextsAt(req.Path)
	}
	if !watched {
		return h, nil, needs{}
	}

	g := h.add(form, req.Path)
	g.shares.add(req.Tracked.RunOfPage(req.Record.Ending), 1)
	return h, g, h.needsOf(g)
}

func (s *Stage) hostOfLocked(req *pipeline.Request) *host {
	k := key{req.From.Principal, req.LastTry.Proxy().Namespace, req.SiteHost}
	return s.hostLocked(k, req.LastTry.Site().Spec, req.Record.Arrived)
}

func (s *Stage) hostLocked(k key, spec *site.Spec, seen time.Time) *host {
	h := s.hosts.Get(k)
	if h == nil {
		h = &host{key: key{strings.Clone(k.principal), k.namespace, strings.Clone(k.host)}}
	}
	h.seen = seen
	h.setSpec(spec)
	s.hosts.Put(h.principal, h.key, h, 1+len(h.groups)+len(h.texts))
	s.hosts.Trim(h.principal, maxGroups)
	return h
}

func (s *Stage) keep(h *host, g *group, taken *sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.samples.Put(h.principal, g, taken, taken.size())
	s.samples.Trim(h.principal, maxSampleBytes)
	for !s.o.Memory.Resize(s.samples.Size()) {
		s.samples.Delete(s.samples.Oldest(s.samples.Largest(h.principal)))
	}
}

// compare compares p, a page that has just been read, with the previous page in its group g of
// similar responses. It returns the check for a block page that should be started, or nil.
func (s *Stage) compare(h *host, g *group, req *pipeline.Request, p *page) *check {
	s.mu.Lock()
	defer s.mu.Unlock()

	run := req.Tracked.RunOfPage(req.Record.Ending)
	repeated := g.read(p, req.Path, h.seen)
	if g.varies {
		g.shares = nil
		g.shares.add(run, 1)
	}

	// A host has one warning at a time, so a further check would add nothing.
	if !repeated || h.unknown != nil || !h.mayCheck(1) {
		return nil
	}

	c := &check{host: h, group: g, page: p, client: req.From, filters: req.Filters, exit: exitOf(req)}
	var chosen *group
	for _, other := range h.groups {
		taken := s.samples.Get(other)
		if taken == nil || other == g {
			continue
		}

		c.samples = append(c.samples, taken)
		if taken.mayFetchThrough(c.exit) && h.mayBeBlock(g, other) && other.isBetterThan(chosen) {
			chosen = other
			c.earlier = taken
		}
	}

	if chosen == nil || !h.mayCheck(c.cost()) {
		return nil
	}

	chosen.checks++
	c.replaced = chosen
	c.everywhere = h.run >= requestsPerCheck
	h.checking = true
	return c
}

// Sweep forgets old hosts and samples.
func (s *Stage) Sweep() {
	now := s.o.Clock.Now()
	s.mu.Lock()
	defer s.mu.Unlock()

	hasBlockRules := false
	for k, h := range s.hosts.All() {
		if now.Sub(h.seen) > retention {
			s.hosts.Delete(k)
		}
		hasBlockRules = hasBlockRules || h.blockRule != nil
	}
	s.hasBlockRules.Store(hasBlockRules)

	for g := range s.samples.All() {
		if now.Sub(g.sampled) > retention {
			s.samples.Delete(g)
		}
	}
	s.o.Memory.Resize(s.samples.Size())
}

// closeHook is a body that calls a function once it is closed. It delays a check for a block page
// until the response has released its exit, because the exit may allow only one connection.
type closeHook struct {
	message.Body
	closed func()
}

// Close implements message.Body.
func (b *closeHook) Close() {
	b.Body.Close()
	b.closed()
}
