package retry

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// run is one request on its way through the loop. Once the client has a response, it is also the body of that.
type run struct {
	o      *Options
	req    *pipeline.Request
	state  State
	search exits.Search

	// current is the last try, and response its response until that is closed.
	current  *exits.Try
	response *message.Response
	// withheld is the last blocked response that fitted in memory.
	withheld *withheld
	// held counts the bytes of the request's body that are in Options.Bodies.
	held int
	// Body is that of the response which the client gets.
	message.Body
}

func newRun(o *Options, req *pipeline.Request) *run {
	r, page := &run{o: o, req: req}, pageOf(req)
	r.state = NewState(Request{Mode: modeOf(req), Binding: bindingOf(req), Repeat: repeatOf(req.Request), Page: page, DialTimeout: o.DialTimeout})
	r.search.Begin(o.Exits, exits.Query{
		Client: req.From, Host: req.SiteHost, Page: page, Peer: req.Client, Affinity: req.Affinity, Barred: req.Barred, Undelayed: req.Undelayed,
	})
	return r
}

func pageOf(req *pipeline.Request) exits.Page {
	if !req.Inspected {
		return exits.Page{}
	}
	page := exits.Page{
		Address: req.Address, ServerName: req.ServerName, Path: req.Path, Use: control.PageUse(req.Request), HasBody: req.Length != 0,
		BestEffort: req.IsThirdParty(), Decoration: isDecoration(req.Request), Deadline: req.Record.Arrived.Add(req.From.Wait),
	}
	if page.Decoration {
		page.Deadline = req.Record.Arrived.Add(min(req.From.Wait, decorationWait))
	} else if !page.BestEffort { // one image must not stop the pages of its login
		page.Login = control.Login(req.Request)
	}
	if host := req.Find("Host"); host != nil {
		page.Authority = host.Value
	}
	return page
}

// decorationWait is as long as a tunnel waits by default.
const decorationWait = 10 * time.Second

// isDecoration reports whether a browser waits for req before it calls a page loaded, although the page works without it.
func isDecoration(req *message.Request) bool {
	purpose := req.Find("Sec-Fetch-Dest")
	if purpose == nil || purpose.Value == "empty" {
		return false
	}
	kind := site.ResourceOf(req)
	return kind == site.Image || kind == site.Font || kind == site.Media
}

func modeOf(req *pipeline.Request) Mode {
	switch {
	case req.IsTunnel():
		return Tunnel
	case !req.Inspected:
		return Plain
	case req.Inside == message.NoTunnel:
		return InspectedPlain
	}
	return InspectedInTunnel
}

func bindingOf(req *pipeline.Request) Binding {
	switch c := req.From; {
	case c.Pin != "":
		return Pinned
	case req.Affinity.IsLogin():
		return Login
	case c.Session == "":
		return Unbound
	case c.Strict:
		return StrictSession
	}
	return Session
}

// try gets an exit, sends the request through it, and says what has come of that.
func (r *run) try(ctx context.Context) Outcome {
	t, refusal := r.search.Acquire(ctx, r.state.Need())
	if r.search.IsLastResort() {
		r.state.phase = lastResort
	}
	if refusal != nil {
		response := failure.OfRefusal(refusal)
		if refusal.Reason == exits.Barred {
			response = cmp.Or(r.req.BarredBy, failure.NothingFree)
		}
		return Outcome{Kind: NoExit, Now: r.o.Clock.Now(), Refusal: response, ClientLeft: r.clientLeft(ctx)}
	}
	r.current = t
	req := r.req.Request
	if r.state.scouting() { // no data of the client passes, but the handshake with an inspected site must work too
		req = &message.Request{Head: message.Head{Method: http.MethodConnect}, Destination: req.Destination}
	} else {
		r.req.LastTry = t
	}
	if r.prepareQuery(t) != nil {
		return r.failed(ctx, Failed, &transport.Fault{Cause: transport.BadRequestBody})
	}
	attempt := r.state.attempt(r.o.Clock.Now())
	attempt.Route = t.Route()
	attempt.Filter = r.req
	if r.state.checksSilence(t.Site().MaxTries()) {
		attempt.Patience = t.Patience()
		attempt.Silent = func() { r.o.Controls.Start(t.Silent(), req) }
	}
	var fault *transport.Fault
	r.response, fault = r.o.Transport.RoundTrip(ctx, req, attempt)
	switch {
	case fault != nil:
		return r.failed(ctx, Failed, fault)
	case req.IsTunnel():
		return Outcome{Kind: Opened}
	}
	if attempt.IsSurelySites(req, &r.response.Head) {
		t.ReachedSite()
	}
	if attempt.IsProxysError(req, &r.response.Head) && r.state.mayAskPeer(r.response.Status) && r.peerMayHelp(t) {
		refused := &transport.Fault{Cause: transport.TunnelRefused, Progress: transport.Sent, Status: r.response.Status}
		r.response.Body.Close()
		return r.failed(ctx, Failed, refused)
	}
	if r.req.Inspected {
		return r.inspect(ctx, attempt)
	}
	r.record(gatewayapi.Ending{Result: gatewayapi.Relayed, Status: r.response.Status})
	return Outcome{Kind: Normal}
}

// peerMayHelp reports whether the proxy's error page may have a cause that is the exit's own: its address family or its resolver.
// For an inspected request, the evidence about the site shows the second.
func (r *run) peerMayHelp(t *exits.Try) bool {
	return r.search.MayLackRoute(t) || !r.req.Inspected && transport.IsFailedLookup(&r.response.Head) && r.search.HasPeer(t)
}

// inspect classifies the response, and tells the exit what it shows.
func (r *run) inspect(ctx context.Context, attempt *transport.Attempt) Outcome {
	t, resp := r.current, r.response
	summary := control.Summarize(t, attempt, r.req.Request, resp, r.o.Clock.Now())
	summary.Unmirrored = attempt.Unmirrored()
	r.req.Responses++
	r.req.Classification = summary.Classification
	resp.Fields = slices.DeleteFunc(resp.Fields, isOwnField)
	mayRepeat := r.state.mayRepeat(t.Site().MaxTries())
	if mayBeShort := resp.Length <= site.BodyLimit && resp.Tunnel == nil; summary.Outcome == site.Normal && mayRepeat && mayBeShort {
		if err := resp.Peek(site.BodyLimit).Err; err != nil { // the response has broken off while it could still be held back
			resp.Body.Close()
			return r.failed(ctx, BrokenOff, attempt.Broken(err))
		}
	}
	reported := summary
	if summary.Outcome == site.Failed && t.LimitsWith(summary.Sign) { // the usage and the log count such a server error as the limit that it is
		reported.Outcome = site.Limited
		reported.Result = site.RateLimited
	}
	r.record(ending(&reported, resp.Status))
	if r.state.Binding == Pinned { // it would distort the figures of the crawl that it is meant to explain
		return Outcome{Kind: Normal}
	}
	r.o.Usage.AddTry(t.UsageKey(), reported, summary.Outcome != site.Unreachable)
	switch summary.Outcome {
	case site.Normal:
		if resp.Status == http.StatusHTTPVersionNotSupported && summary.Unmirrored {
			t.Unwelcome(site.OnlyHTTP2)
		}
		r.o.Controls.Start(t.Normal(summary), r.req.Request)
	case site.Unwelcome:
		t.Unwelcome(summary.Sign)
	default:
		outcome := r.outcome(ctx, Rejected)
		outcome.Sign = summary.Sign
		outcome.RetryAfter = summary.RetryAfter
		return outcome
	}
	return Outcome{Kind: Normal}
}

func (r *run) failed(ctx context.Context, kind Kind, fault *transport.Fault) Outcome {
	outcome := r.outcome(ctx, kind)
	outcome.Fault = *fault
	if fault.Sign() == site.NoConnection && r.state.Binding == Unbound && r.search.MayLackRoute(r.current) { // most proxies give no reason
		outcome.Fault.Cause = transport.Unroutable
	}
	outcome.Cut = r.current.WasCut()
	outcome.Aborted = r.req.Client.Aborted()
	if r.current.WasSilenced() {
		outcome.Cut = false
		outcome.Fault.Cause = transport.TimedOut
	}
	closedWhileIdle := fault.Reused && outcome.Fault.Cause == transport.Closed && !r.current.LimitsWith(site.Reset)
	if sign := outcome.Fault.Sign(); r.state.inspected() && sign != (site.Sign{}) && !closedWhileIdle && !outcome.Cut && outcome.Aborted == nil {
		outcome.Sign = sign
	}
	if outcome.Sign != (site.Sign{}) && r.state.Binding != Pinned {
		r.o.Usage.AddTry(r.current.UsageKey(), site.Summary{Sign: outcome.Sign}, false)
	}
	if fault.Cause == transport.NeedsHTTP2 && fault.Unmirrored && r.state.Binding != Pinned {
		r.current.Unwelcome(site.OnlyHTTP2)
	}
	return outcome
}

// outcome returns what every outcome of the current try has that can lead to another.
func (r *run) outcome(ctx context.Context, kind Kind) Outcome {
	t := r.current
	return Outcome{
		Kind: kind, Now: r.o.Clock.Now(), ClientLeft: r.clientLeft(ctx), MaxTries: t.Site().MaxTries(), Tier: t.Proxy().Tier, Rank: r.search.Rank(t),
		Listed: strings.HasPrefix(t.Proxy().Group, gatewayapi.SourceGroup),
	}
}

func (r *run) clientLeft(ctx context.Context) bool { return ctx.Err() != nil || r.req.Client.Left() }

// record notes how the current try has ended, unless it was a scout.
func (r *run) record(e gatewayapi.Ending) {
	if t := r.current; t == r.req.LastTry {
		r.req.Record.AddTry(t.Proxy(), t.ExitName(), e)
	}
}

// ending describes a response with that status for the log of requests.
func ending(s *site.Summary, status int) gatewayapi.Ending {
	switch {
	case s.Outcome == site.Failed && s.Result == site.OK:
		return gatewayapi.Ending{Result: gatewayapi.Failed, Status: status}
	case s.Outcome == site.Unreachable:
		return gatewayapi.Ending{Result: gatewayapi.Failed, Status: status, Error: failure.SiteUnreachable.Code}
	default:
		return gatewayapi.Ending{Result: gatewayapi.Outcome(s.Result), Status: status, Rule: s.Rule}
	}
}
