package exits_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// The responses that the sites of a story give.
var (
	page       = site.Summary{Grade: site.Served}
	forbidden  = site.Summary{Outcome: site.Refused, Name: "403"}
	challenge  = site.Summary{Outcome: site.Refused, Name: "challenge", Final: true}
	tooMany    = site.Summary{Outcome: site.Limited, Name: "429"}
	overloaded = site.Summary{Outcome: site.Failed, Name: "503"}
	timeout    = site.Summary{Sign: site.Timeout}
)

func retryAfter(d time.Duration) site.Summary {
	return site.Summary{Outcome: site.Limited, Name: "429", HasRetryAfter: true, RetryAfter: d}
}

// option is how a request differs from a plain request for the shop.
type option func(*exits.Query)

func inSession(q *exits.Query)       { q.Client.Session, q.Page.OwnExit = "cart", true }
func inStrictSession(q *exits.Query) { inSession(q); q.Client.Strict = true }
func bestEffort(q *exits.Query)      { q.Page.BestEffort = true }
func image(q *exits.Query)           { q.Page.Decoration, q.Undelayed = true, true }
func withCookies(q *exits.Query)     { q.Page.HasCookies = true }
func robotsFile(q *exits.Query)      { q.Page.Path = "/robots.txt" }
func worthPaying(q *exits.Query)     { q.PerRequest = exits.WorthPaying }
func plain(*exits.Query)             {}

func at(host string) option              { return func(q *exits.Query) { q.Host = host } }
func path(p string) option               { return func(q *exits.Query) { q.Page.Path = p } }
func pinned(name string) option          { return func(q *exits.Query) { q.Client.Pin = fullName(name) } }
func following(a *exits.Affinity) option { return func(q *exits.Query) { q.Affinity = a } }
func barred(namespace string) option     { return func(q *exits.Query) { q.Barred = []string{namespace} } }

func paying(use exits.PerRequestUse) option { return func(q *exits.Query) { q.PerRequest = use } }

// via selects one proxy by an attribute. Unlike a pinned request, such a request is treated like
// any other.
func via(name string) option {
	return func(q *exits.Query) {
		q.Client.Filter.Selector = map[string]string{"name": name}
		q.Client.Selector = "name=" + name
	}
}

// request is one request of a story, with its latest try.
type request struct {
	g      *gateway
	search exits.Search
	need   exits.Need
	left   atomic.Bool

	try      *exits.Try
	refusal  *exits.Refusal
	findings exits.Findings
}

func (r *request) Left() bool { return r.left.Load() }

// page begins an inspected request for a new URL.
func (g *gateway) page(options ...option) *request {
	g.pages++
	return g.begin(exits.Page{
		Path: fmt.Sprint("/item/", g.pages), Use: ownership.AsSent, Deadline: time.Now().Add(wait),
	}, options)
}

// tunnel begins a request that is not inspected.
func (g *gateway) tunnel(options ...option) *request { return g.begin(exits.Page{}, options) }

func (g *gateway) begin(p exits.Page, options []option) *request {
	r := &request{g: g, need: exits.Need{Wait: exits.WaitForAny}}
	q := exits.Query{
		Client: exitstest.Client(), Host: shop, Page: p, Peer: r,
		Received: time.Now(), PerRequest: exits.Uncountable,
	}
	q.Client.Wait = wait
	q.Client.TTL = 10 * time.Minute
	for _, apply := range options {
		apply(&q)
	}

	if p.Path == "" {
		q.Page = exits.Page{}
	} else {
		q.Page.Address, q.Page.ServerName, q.Page.Authority = q.Host+":443", q.Host, q.Host
	}
	r.search.Begin(g.exits, q)
	return r
}

// needs changes what package retry asks of the next try.
func (r *request) needs(change func(*exits.Need)) *request {
	change(&r.need)
	return r
}

// after makes r a retry of the requests of those tries.
func (r *request) after(earlier ...*exits.Try) *request {
	r.search.Follow(earlier...)
	return r
}

// continues makes r ask for the rest of the body of t.
func (r *request) continues(t *exits.Try) *request {
	r.search.Continue(t)
	return r
}

// escapes makes r test whether a new exit ID avoids a limit.
func (r *request) escapes() *request {
	r.search.Escape()
	return r
}

func noWait(n *exits.Need)      { n.Wait = exits.NoWait }
func lastResort(n *exits.Need)  { n.LastResort = true }
func aboveTier0(n *exits.Need)  { n.Tiers.Floor = 1 }
func onlyUntried(n *exits.Need) { n.Wait = exits.WaitIfUntried }

// acquire returns how long the request has waited, in whole seconds.
func (r *request) acquire() time.Duration {
	began := time.Now()
	r.try, r.refusal = r.search.Acquire(r.g.Context(), &r.need)
	return time.Since(began).Round(time.Second)
}

// gets expects a try through that proxy at once.
func (r *request) gets(name string) *request {
	r.g.Helper()
	return r.getsAfter(name, 0)
}

func (r *request) getsAfter(name string, d time.Duration) *request {
	r.g.Helper()
	waited := r.acquire()
	if r.try == nil {
		r.g.Fatalf("got the refusal %+v after %v, want %s after %v", *r.refusal, waited, name, d)
	}
	if got := shortName(r.try); got != name || waited != d {
		r.g.Fatalf("got %s after %v, want %s after %v", got, waited, name, d)
	}
	return r
}

// isRefused expects that refusal at once.
func (r *request) isRefused(reason exits.Reason) *exits.Refusal {
	r.g.Helper()
	return r.isRefusedAfter(reason, 0)
}

func (r *request) isRefusedAfter(reason exits.Reason, d time.Duration) *exits.Refusal {
	r.g.Helper()
	waited := r.acquire()
	if r.try != nil {
		r.g.Fatalf("got %s after %v, want reason %s after %v", shortName(r.try), waited, reason, d)
	}
	if r.refusal.Reason != reason || waited != d {
		r.g.Fatalf("got the refusal %+v after %v, want reason %s after %v", *r.refusal, waited, reason, d)
	}
	return r.refusal
}

// second returns the proxy of a second try beside the current try, or "" if there is none.
func (r *request) second() string {
	if try := r.search.AcquireSecond(r.g.Context(), &exits.Need{}, []*exits.Try{r.try}); try != nil {
		defer try.End(exits.Conclusion{})
		return shortName(try)
	}
	return ""
}

func (r *request) reports(o exits.Outcome) *request {
	r.findings = r.try.Report(&o)
	r.g.carryOut(r.findings.Checks)
	return r
}

func (r *request) ends(c exits.Conclusion) *request {
	r.g.carryOut(r.try.End(c))
	return r
}

func (r *request) receives(s site.Summary) *request {
	r.try.Received()
	return r.reports(exits.Outcome{Kind: exits.Inspected, FromSite: true, Summary: &s})
}

func (r *request) isServed() *request { return r.receives(page).ends(exits.Conclusion{}) }

// isRejected ends the try with a rejection that is judged.
func (r *request) isRejected(s site.Summary) *request {
	r.receives(s).ends(exits.Conclusion{Suspect: &blocks.Rejection{Sign: s.Sign, RetryAfter: s.RetryAfter}})
	r.need.Responded = true
	return r
}

// passes excludes the proxy of the last try from the next try, because the URL may be forbidden.
func (r *request) passes() *request {
	r.need.Exclusions.Passed = append(r.need.Exclusions.Passed, r.try)
	return r
}

// fails ends the try without a response, and keeps the next try from its proxy.
func (r *request) fails(blame exits.Blame) *request {
	r.reports(exits.Outcome{Kind: exits.Failed}).ends(exits.Conclusion{Blame: blame})
	r.need.Exclusions.Failed = append(r.need.Exclusions.Failed, exits.Failure{Try: r.try})
	return r
}

// opens makes the try the client's tunnel.
func (r *request) opens() *request {
	return r.reports(exits.Outcome{Kind: exits.Opened, FromSite: true})
}

// login returns an Affinity for the exit of the try.
func (r *request) login() *exits.Affinity { return r.try.Ref().Affinity(time.Time{}) }

// carryOut sends the control requests of checks in the background.
func (g *gateway) carryOut(checks []*exits.Check) {
	for _, check := range checks {
		g.running.Go(func() { g.sendControls(check) })
	}
	synctest.Wait()
}

func (g *gateway) sendControls(check *exits.Check) {
	ctx := g.Context()
	for control := check.Next(ctx); control != nil && control.Try.TakeTurn(ctx); control = check.Next(ctx) {
		result := g.noteControl(control)
		select {
		case <-time.After(controlTime):
		case <-ctx.Done():
			return
		}

		for _, further := range check.Report(result) {
			g.running.Go(func() { g.sendControls(further) })
		}
	}
}

func (g *gateway) noteControl(control *exits.ControlRequest) exits.ControlResult {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.controls = append(g.controls, *control)
	if result, isSet := g.controlResults[shortName(control.Try)]; isSet {
		return result
	}
	return exits.ControlResult{Summary: page, Conclusive: true}
}

func (g *gateway) sentControls() []exits.ControlRequest {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.controls)
}

func (g *gateway) setControlResult(name string, result exits.ControlResult) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.controlResults[name] = result
}

func (g *gateway) controlsGet(name string, s site.Summary) {
	g.setControlResult(name, exits.ControlResult{Summary: s, Conclusive: true})
}

// serves has the shop serve a page through each of those proxies.
func (g *gateway) serves(names string) {
	g.Helper()
	for name := range strings.FieldsSeq(names) {
		g.page(via(name), worthPaying).gets(name).isServed()
	}
}

// pauses has the shop tell a proxy to wait for d.
func (g *gateway) pauses(name string, d time.Duration) {
	g.Helper()
	g.page(via(name), bestEffort, worthPaying).gets(name).isRejected(retryAfter(d))
}

// suspects has the shop refuse a page through a proxy, whose control request then takes controlTime.
func (g *gateway) suspects(name string) *request {
	g.Helper()
	return g.page(via(name), worthPaying).gets(name).isRejected(forbidden)
}

// refuses has the shop refuse a page and a control request through each of those proxies. That
// blocks a group that has no other proxy.
func (g *gateway) refuses(names string) {
	g.Helper()
	g.setSite(site.Spec{ControlPath: "/about"})
	for name := range strings.FieldsSeq(names) {
		g.controlsGet(name, challenge)
		g.page(via(name), worthPaying).gets(name).isRejected(challenge)
		g.pass(3 * controlTime)
	}
}

// crawlsBroadly visits so many hosts that the shop is only one small host among them.
func (g *gateway) crawlsBroadly(name string) {
	for i := range 8 {
		g.page(via(name), at(fmt.Sprintf("host%d.test", i))).gets(name).ends(exits.Conclusion{})
	}
}

// stream is a connection that has carried so many bytes since it was last asked.
type stream struct{ bytes int64 }

func (*stream) Cut() {}

func (s *stream) TakeTraffic() (sent, received int64) {
	received, s.bytes = s.bytes, 0
	return 0, received
}
