package gateway

import (
	"cmp"
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// responseTimeouts is for how many dial timeouts a request that can be repeated waits for a response before it tries another exit.
const responseTimeouts = 2

// page is the state of an inspected request across its tries. Package blocks decides what follows each blocked response.
type page struct {
	to    forwardproxy.Destination
	retry blocks.Request
	// tries counts how often the request was sent and got a response, and verdict is the meaning of the last one.
	tries   int
	verdict site.Classification

	// step says what follows the last blocked response, once inquiry has ended and notBefore has come.
	step      blocks.Step
	inquiry   *inquiry
	notBefore time.Time
	// passed names the proxies whose blocked response may have been about the URL, and passedExits has such exits of rotating ones.
	passed      []string
	passedExits []*vendorExit
	// unproven has the tries that had no control.
	unproven []*try

	// limit is the last rate limit that the request has met. It counts only once the request has succeeded, because some URLs always get 429.
	limit *limitSeen
	// onlyURLLimited says that a control request got through when this one was limited, and paused has the exits that
	// its limits have paused. The gateway's mutex guards both.
	onlyURLLimited bool
	paused         []outlet
	// hindered says that the request has met an exit that is held back for the site.
	hindered bool
	// lastResort says that the request is sent once more, through an exit of any standing, and that the client gets the response.
	lastResort bool
	// timedOut says that a try has got no response in time. Later ones may take longer, because the page may just be slow.
	timedOut bool

	// withheld is the last blocked response that fitted in memory. resend says that a later one did not, broke off or did not come in time.
	withheld *withheld
	resend   bool
	// delivered says that the client gets a response, and unreachable that this is the error page of a proxy and not from the site.
	delivered, unreachable bool
	// arrived is when the request did, and took how long it was from then until that response.
	arrived time.Time
	took    time.Duration
	// afterwards, if set, runs under the gateway's mutex when the client has had its response, before the try ends.
	afterwards func(now time.Time)
}

// withheld is a whole response as it was sent.
type withheld struct {
	head    *http1.Head
	body    []byte
	verdict site.Classification
	// proxyField names the exit.
	proxyField string
}

func (r *route) newPage(d forwardproxy.Destination) *page {
	now := r.g.o.Clock.Now()
	return &page{to: d, arrived: now, step: blocks.AwaitExit, lastResort: r.pin != "", retry: blocks.Request{
		Session: r.session != "", Strict: r.session != "" && r.strict, Deadline: now.Add(r.wait),
	}}
}

// dialPage is Dial for an inspected request. When no further try is possible, it returns the last response of the site.
func (r *route) dialPage(ctx context.Context) (forwardproxy.Hop, *failure) {
	p := r.page
	r.awaitStep(ctx)
	failed := r.last
	if p.step != blocks.Deliver {
		var hop forwardproxy.Hop
		if hop, failed = r.dial(ctx, p.to); failed == nil {
			hop.ResponseTimeout = r.responseTimeout()
			return hop, nil
		}
	}
	if p.resend && !p.lastResort && !r.from.Left() {
		p.lastResort = true
		p.step = blocks.TryAnother
		p.passed = nil
		p.passedExits = nil
		r.floor = 0
		r.history = history{}
		return r.dialPage(ctx)
	}
	if w := p.withheld; w != nil {
		r.deliver()
		p.verdict = w.verdict
		r.story.ending = p.ending(w.head.Status)
		return forwardproxy.Hop{Conn: wire.Replay(w.body), Withheld: w.head, ResponseFields: w.proxyField + p.fields()}, nil
	}
	return forwardproxy.Hop{}, cmp.Or(failed, nothingFree)
}

// deliver notes that the client gets a response of the site.
func (r *route) deliver() {
	r.page.delivered = true
	r.page.took = r.g.o.Clock.Since(r.page.arrived)
}

// awaitStep waits until it is clear what follows the last blocked response, and until that may begin.
func (r *route) awaitStep(ctx context.Context) {
	p := r.page
	if q := p.inquiry; q != nil {
		p.inquiry = nil
		p.step = blocks.Deliver
		limit := policy.Later(p.retry.Deadline, r.g.o.Clock.Now().Add(r.g.o.DialTimeout))
		for !q.ended() && r.g.pause(ctx, q.done, limit) && !r.from.Left() {
		}
		if q.ended() {
			r.conclude(q.verdict)
		}
	}
	for !p.notBefore.IsZero() && !r.from.Left() && r.g.pause(ctx, nil, p.notBefore) {
	}
	p.notBefore = time.Time{}
	if p.tries > 0 && (ctx.Err() != nil || r.from.Left()) {
		p.step = blocks.Deliver
	}
}

// conclude decides what follows the verdict about the last try.
func (r *route) conclude(v blocks.Verdict) {
	p := r.page
	r.story.conclude(v)
	r.follow(p.retry.After(v, r.rank(), r.g.o.Clock.Now()))
	switch {
	case v == blocks.Refused:
	case r.try.exit != nil:
		p.passedExits = append(p.passedExits, r.try.exit)
	default:
		p.passed = append(p.passed, r.try.spec.Name)
	}
	if v == blocks.Unknown {
		p.unproven = append(p.unproven, r.try)
	}
}

// follow makes step the next one.
func (r *route) follow(step blocks.Step) {
	r.page.step = step
	if step == blocks.MoveUp {
		r.leaveTier(r.try)
	}
}

// responseTimeout is 0 unless the request could be repeated through another exit.
func (r *route) responseTimeout() time.Duration {
	p, request := r.page, r.page.to.Request
	safe := request.Length == 0 && forwardproxy.Idempotent(request.Method)
	if !safe || p.timedOut || p.lastResort || r.session != "" || r.try.site.MaxTries() == 1 {
		return 0
	}
	return responseTimeouts * r.g.o.DialTimeout
}

// pageFailed is Failed for an inspected request, after the verdict v.
func (r *route) pageFailed(a forwardproxy.Attempt, v verdict) *failure {
	p := r.page
	if forwardproxy.IsTimeout(a.Err) && a.Repeatable && r.responseTimeout() > 0 {
		p.timedOut = true
		p.resend = true
	}
	switch {
	case v.remedy != giveUp:
	case p.withheld != nil && a.Repeatable, p.resend && !p.lastResort:
		p.step = blocks.Deliver
		r.last = v.response
	default:
		return v.response
	}
	return nil
}
