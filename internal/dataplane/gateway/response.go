package gateway

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// peekTime bounds how long a response is held back for its body.
const peekTime = time.Second

// body reads the beginning of a response's body when it is first needed.
type body struct {
	conn   *wire.Conn
	head   *http1.Head
	prefix *http1.Prefix
}

func (b *body) peek() *http1.Prefix {
	if b.prefix == nil {
		deadline := time.Now() //nolint:forbidigo // the deadlines of sockets are in real time
		if f := b.head.Find("Content-Type"); f == nil || !strings.HasPrefix(f.Value, "text/event-stream") {
			deadline = deadline.Add(peekTime)
		}
		b.prefix = new(http1.Peek(b.conn, b.head.Length, site.BodyLimit, deadline))
	}
	return b.prefix
}

func (b *body) content() []byte { return b.peek().Content }

// awaitEnd waits for the end of a body that may be short enough to hold back, and returns an error if it breaks off meanwhile.
func (b *body) awaitEnd() error {
	arrived := b.head.Length >= 0 && b.head.Length <= int64(len(b.conn.Buffered()))
	if arrived || b.head.Length > site.BodyLimit || b.head.Status == http.StatusSwitchingProtocols {
		return nil
	}
	return b.peek().Err
}

// take consumes a body that is complete, and returns it with its framing.
func (b *body) take(t *try) (raw []byte, complete bool) {
	prefix := b.peek()
	t.count(0, len(prefix.Content))
	if !prefix.Complete {
		return nil, false
	}
	raw = bytes.Clone(b.conn.Buffered()[:prefix.Size])
	b.conn.Discard(prefix.Size)
	return raw, true
}

// reviewPage is Review for an inspected request.
func (r *route) reviewPage(resp forwardproxy.Response) forwardproxy.Review {
	p, t := r.page, r.try
	b := &body{conn: resp.Conn, head: resp.Head}
	p.tries++
	p.retry.MaxTries = t.site.MaxTries()
	p.verdict = site.Classification{Result: site.OK}
	if resp.Head.Status != http.StatusSwitchingProtocols {
		p.verdict = t.site.Classify(p.to.Path, &resp.Head.Head, b.content)
	}
	resp.Head.Fields = slices.DeleteFunc(resp.Head.Fields, isOwnField)
	if p.verdict.Result == site.OK && r.isProxysError(resp.Head) {
		p.unreachable = true
		r.story.add(t, gatewayapi.Ending{Result: gatewayapi.Failed, Status: resp.Head.Status, Error: siteUnreachable.Code})
		r.deliver()
		return forwardproxy.Review{Fields: p.fields()}
	}
	mayRepeat := resp.Repeatable && !p.lastResort
	if p.verdict.Result == site.OK && mayRepeat && t.site.MaxTries() > 1 {
		if err := b.awaitEnd(); err != nil {
			p.resend = true // some sites end every response too early, and some clients accept that
			return forwardproxy.Review{Err: err}
		}
	}
	r.story.add(t, p.ending(resp.Head.Status))
	if r.pin != "" {
		return r.reviewPinned()
	}
	switch p.verdict.Result {
	case site.OK:
		r.noteNormal(resp.Head)
	case site.RateLimited:
		pause, check := r.noteLimit(&resp.Head.Head, mayRepeat && t.site.MaxTries() > 1)
		step, notBefore := p.retry.AfterLimit(pause, r.rank(), r.g.o.Clock.Now())
		r.follow(step)
		p.notBefore = notBefore
		if mayRepeat && p.step != blocks.Deliver {
			r.withhold(b, check)
			return forwardproxy.Review{Withhold: true}
		}
		p.afterwards = check
	case site.Banned:
		suspect := r.noteBlock()
		if mayRepeat && p.retry.MayRetry() {
			r.withhold(b, suspect)
			return forwardproxy.Review{Withhold: true}
		}
		p.afterwards = suspect // a control request must not exceed the proxy's cap while this response is relayed
	}
	r.deliver()
	return forwardproxy.Review{Fields: p.fields()}
}

// isProxysError reports whether an HTTP proxy has marked the response to a plain request as its own, because it could not reach the site.
func (r *route) isProxysError(head *http1.Head) bool {
	if r.inside || head.Status < http.StatusInternalServerError || r.try.spec.Upstream.Scheme == proxyspec.SOCKS5 {
		return false
	}
	status := head.Find("Proxy-Status")
	return status != nil && strings.Contains(status.Value, "error=") || head.Find("X-Squid-Error") != nil
}

// isOwnField keeps a site from speaking for the gateway.
func isOwnField(f message.Field) bool {
	return f.Is("X-Egress-Proxy") || f.Is("X-Egress-Exit") || f.Is("X-Egress-Tries") || f.Is("X-Egress-Result") || f.Is("X-Egress-Rule")
}

// fields returns the header fields that tell the client what has happened to its request.
func (p *page) fields() string {
	fields := "X-Egress-Tries: 1\r\n"
	if p.tries > 1 {
		fields = "X-Egress-Tries: " + strconv.Itoa(p.tries) + "\r\n"
	}
	if p.verdict.Result != site.OK {
		fields += "X-Egress-Result: " + string(p.verdict.Result) + "\r\n"
	}
	return fields
}

// withhold keeps the response from the client, and ends its try. It calls then, unless that is nil, under the mutex before the try ends.
func (r *route) withhold(b *body, then func(now time.Time)) {
	g, p, t := r.g, r.page, r.try
	raw, complete := b.take(t)
	p.resend = !complete
	if complete {
		head := &http1.Head{Head: b.head.Clone()}
		head.Close = true // the connection that it is replayed from
		p.withheld = &withheld{head: head, body: raw, verdict: p.verdict, proxyField: t.spec.responseFields}
	}
	r.history = history{}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	if complete && !b.head.Close && !forwardproxy.BoundToConnection(p.to.Request) {
		g.recycleLocked(t, b.conn, now)
	} else {
		b.conn.Cut()
	}
	if then != nil {
		then(now)
	}
	g.endLocked(t, now)
}

// noteNormal records a normal response, and what it shows about the URL and about the exits that were blocked before.
func (r *route) noteNormal(head *http1.Head) {
	g, p, t := r.g, r.page, r.try
	fetched := blocks.Control{Path: p.to.Path, Static: site.Static(p.to.Path, &head.Head)}
	succeeded := head.Status/100 == 2
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	g.countResponseLocked(t, site.Classification{Result: site.OK})
	if head.Status >= http.StatusInternalServerError { // a site that refuses the exit can fail too
		return
	}
	if p.limit != nil && !p.onlyURLLimited {
		g.pacing.noteLimit(p.limit, now)
	}
	known := g.openSiteLocked(t, now)
	if known.IsBlocked(t.spec.Group) { // this response unblocks it
		g.announceLocked()
	}
	g.banLocked(t, known.Normal(g.exitOf(t.outlet), fetched.Static, now), now)
	if succeeded && p.to.Request.Method == http.MethodGet && t.site.MaxTries() > 1 {
		switch audience := audienceOf(t, p.to); {
		case !slices.ContainsFunc(p.to.Request.Fields, isPrivate):
			known.Learn(audience, fetched, now)
		case known.WantsTest(audience, fetched, now):
			test := newErrand(p.to, fetched, forControl)
			p.afterwards = func(time.Time) { g.testLocked(t, test) }
		}
	}
	if succeeded || head.Status/100 == 3 {
		for _, earlier := range p.unproven {
			// Some sites keep their robots.txt from data centres and still serve them pages.
			if earlier.spec.Tier == t.spec.Tier || !blocks.IsRobots(p.to.Path) {
				g.reopenLocked(earlier, asControl(p.to, fetched), now)
			}
		}
	}
}

// noteBlock returns the function that makes the current try a suspect. That must run under the mutex, before the try ends.
func (r *route) noteBlock() func(now time.Time) {
	g, p, t := r.g, r.page, r.try
	to := p.to
	to.Request = new(to.Request.Clone())
	banned := site.Classification{Result: site.Banned, Rule: p.verdict.Rule}
	return func(now time.Time) {
		g.countResponseLocked(t, banned)
		if !p.lastResort {
			p.inquiry = g.suspectLocked(t, to, now)
		}
	}
}
