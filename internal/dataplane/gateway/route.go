package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/distrust"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/filter"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/mirrortls"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// route connects the front end to the pipeline for one tunnel or request, and records the usage of
// that tunnel or request afterwards. It implements forwardproxy.Route.
type route struct {
	g      *Gateway
	client *parameters
	// inside says that the request is inside an inspected tunnel, whose own route has admitted the
	// client.
	inside bool
	// counted says that the request counts against the limits of its principal although it is
	// inside a tunnel, because that tunnel carries several requests at once.
	counted bool
	// opened says that the request is a tunnel that has been opened, and has therefore already been
	// counted in the usage.
	opened bool
	// reserved says that memory has been reserved for the request. Close releases that memory.
	reserved bool
	// inspected describes the tunnel once Inspect has accepted it. Its Namespace field is not set.
	inspected *distrust.Tunnel
	// budgetRefusal is the text of the client's error if a Budget has stopped the request.
	budgetRefusal string
	// req is the request that passes through the pipeline. Its embedded message.Request is nil
	// before RoundTrip is called.
	req pipeline.Request
}

// Admit implements forwardproxy.Backend.
func (g *Gateway) Admit(username, password string, ok bool) (forwardproxy.Route, *message.Failure) {
	if !ok {
		return nil, forwardproxy.Unauthenticated
	}

	client, rejected := g.admission.admit(username, password)
	if rejected != nil {
		return nil, rejected
	}
	if client.followedID != "" {
		return follower{g: g, client: client}, nil
	}

	client.run = g.o.Run
	if client.run == nil && client.runID != "" {
		// If the stream to the client's epx run command has broken, Find returns nil, and the
		// client is served as if it belonged to no such command.
		client.run = g.runs.Find(client.Principal, client.runID)
	}
	if client.run != nil {
		client.run.Admit()
	}
	return &route{g: g, client: client}, nil
}

func (r *route) newRequest(m *message.Request) pipeline.Request {
	return pipeline.Request{
		Request: m, From: &r.client.Client, SiteHost: message.CanonicalHost(cmp.Or(m.ServerName, m.Host)),
		Inspected: !m.IsTunnel() && (r.inside || r.client.inspect && !r.Exempt(m.Host)),
	}
}

// RoundTrip implements forwardproxy.Route.
func (r *route) RoundTrip(ctx context.Context, m *message.Request) (*message.Response, *message.Failure) {
	r.req = r.newRequest(m)
	record := &r.req.Record
	record.Begin(m.Method, m.Path, r.g.o.Clock.Now())
	r.track()
	if r.req.Inspected && r.req.Tracked.OutlastsBudget() {
		from := *r.req.From
		from.OutlastsRunBudget = true
		r.req.From = &from
	}
	if m.Find("Range") != nil {
		r.g.ranged.add(&r.req)
	}

	client := m.Client
	r.req.Tracked.Join(m, record.Arrived)
	resp, failed := r.pass(ctx)
	if failed != nil {
		record.StopWaiting(r.g.o.Clock.Now())
	}

	switch {
	case failed == nil && m.IsTunnel(): // A tunnel is counted now, because it can stay open long.
		r.opened = true
		r.count()
	case failed == nil && resp.Tunnel == nil:
		r.g.watchDelivery(&r.req, resp)
	case failed == nil:
	case record.Ending.Error == gatewayapi.CodeClientLeft:
	case failed.Status == http.StatusServiceUnavailable && client.Left():
		record.Ending = gatewayapi.Ending{Result: gatewayapi.Failed, Error: gatewayapi.CodeClientLeft}
	default:
		record.Ending = failure.Ending(failed)
		if failed.Code == failure.CodeBudgetExhausted {
			r.budgetRefusal = failed.Text
		}
	}

	switch tracked := r.req.Tracked; {
	case tracked == nil:
	case failed == nil:
		tracked.NoteRedirect(&resp.Head)
		tracked.Respond(record.Ending)
	default:
		tracked.Fail()
		if failed.Code == failure.CodeBudgetExhausted {
			tracked.RefusedByBudget(failed.Text)
		}
	}
	return resp, failed
}

// track registers the request with the run (of epx run) to which its client belongs, if there is
// such a run.
func (r *route) track() {
	if r.client.run != nil && r.req.SiteHost != gatewayapi.CheckHost {
		r.req.Tracked = r.client.run.Begin(r.req.Request, r.req.SiteHost)
	}
}

// pass sends the request through the pipeline. For an inspected request, it first determines whose
// request it is (req.Traits), and waits until memory is reserved for it. Because that wait happens
// here, the gateway's own requests never wait for memory.
func (r *route) pass(ctx context.Context) (*message.Response, *message.Failure) {
	req, history := &r.req, r.g.history
	if !req.Inspected {
		return r.g.filters.RoundTrip(ctx, req)
	}

	r.g.unanswered.Add(1)
	defer r.g.unanswered.Add(-1)

	req.Traits = history.Describe(r.client.Principal, req.Request, req.Record.Arrived)
	r.reserved = r.g.memory.Requests.Reserve(ctx, r.client.Principal,
		r.memoryCost(), req.Client, req.Record.Arrived.Add(r.client.Wait))
	if !r.reserved {
		return nil, failure.NoMemoryForRequest
	}

	resp, failed := r.g.filters.RoundTrip(ctx, req)
	if failed == nil && req.Classification.Result == site.OK {
		history.Got(r.client.Principal, req.Request, resp.Status, r.g.o.Clock.Now())
	}
	if failed == nil {
		dropAlternativeServices(&resp.Head)
	}
	return resp, failed
}

// dropAlternativeServices removes a site's offers of HTTP/3 and of other ports (RFC 7838). A client
// that accepts one can bypass the gateway, as Firefox does with the datagrams of HTTP/3.
func dropAlternativeServices(h *message.Head) {
	isOffer := func(f message.Field) bool { return f.Is("Alt-Svc") }
	if slices.ContainsFunc(h.Fields, isOffer) {
		// An earlier stage may still hold the fields.
		h.Fields = slices.DeleteFunc(slices.Clone(h.Fields), isOffer)
	}
}

func (r *route) memoryCost() int {
	if r.counted {
		return memory.HTTP2RequestCost
	}
	return memory.RequestCost
}

// count adds the request to the usage. For a request that is pinned to a proxy, only the bytes
// count, because it would distort the figures of the crawl that it is meant to diagnose. A request
// that has had no try counts only if a rule has refused it, or if it has failed because no proxy
// was available.
func (r *route) count() {
	req, ending := &r.req, r.req.Record.Ending
	counted := accounting.Request{
		Ending:    ending,
		Took:      req.Took,
		LastTry:   req.Record.LastTry,
		Inspected: req.Inspected,
		Tunnel:    req.IsTunnel(),
	}
	if req.Inspected && req.Took == 0 { // The client has received no response from the site.
		counted.Took = r.g.o.Clock.Since(req.Record.Arrived)
	}

	switch t := req.LastTry; {
	case r.client.Pin != "":
	case gatewayapi.IsRefusal(ending.Error):
		r.g.usage.AddRefusal(r.client.Principal, req.SiteHost)
	case t != nil:
		counted.Blamed = t.Blamed()
		counted.Forbidden = req.Record.Forbidden()
		r.g.usage.AddRequest(t.UsageKey(), counted)
	case ending.Status == http.StatusServiceUnavailable || ending.Error == gatewayapi.CodeClientLeft:
		counted.BudgetRefusal = r.budgetRefusal
		r.g.usage.AddRequest(accounting.Key{Principal: r.client.Principal, Target: req.SiteHost}, counted)
	}
}

// Observe implements forwardproxy.Route.
func (r *route) Observe(e clientevent.Event) {
	if r.client.run != nil {
		r.client.run.Observe(e)
	}
	switch e { //nolint:exhaustive // Only a run counts the others.
	case clientevent.AcceptedCertificate:
		r.g.distrust.Accepted(r.client.Principal, r.g.o.Clock.Now())
	case clientevent.LeftAfterCertificate:
		r.g.distrust.Left(r.unusedTunnel(), r.g.o.Clock.Now())
	}
}

// CertificateRejected implements forwardproxy.Inspection.
func (r *route) CertificateRejected() { r.g.distrust.Rejected(r.unusedTunnel(), r.g.o.Clock.Now()) }

// unusedTunnel returns the description of the inspected tunnel with one of the client's namespaces
// added, because the operator shows a finding only to users who may see the finding's namespace.
func (r *route) unusedTunnel() distrust.Tunnel {
	tunnel := *r.inspected
	if namespaces := r.g.exits.NamespacesOf(&r.client.Client); len(namespaces) > 0 {
		tunnel.Namespace = slices.Min(namespaces)
	}
	return tunnel
}

// LogValues implements forwardproxy.Route.
func (r *route) LogValues() []any {
	values := []any{"principal", r.client.Principal}
	if r.client.Session != "" {
		values = append(values, "session", r.client.Session)
	}

	t := r.req.LastTry
	if t == nil {
		return values
	}

	values = append(values, "proxy", t.Proxy().Name, "failedTries", r.req.Record.FailedTries())
	if exit := t.ExitName(); exit != "" {
		values = append(values, "exit", exit)
	}
	if c := r.req.Classification; r.req.Responses > 0 {
		values = append(values, "tries", r.req.Responses, "result", c.Result, "rule", c.Rule)
	}
	return values
}

// Close implements forwardproxy.Route.
func (r *route) Close() {
	if r.reserved {
		r.g.memory.Requests.Release(r.client.Principal, r.memoryCost())
	}
	if !r.inside || r.counted {
		r.g.admission.dismiss(r.client)
	}

	req := &r.req
	if req.Tracked != nil {
		r.endTracking()
	}
	if r.client.run != nil && !r.inside {
		r.client.run.Dismiss()
	}

	if req.Request == nil || req.LastTry == nil && req.SiteHost == gatewayapi.CheckHost {
		// An inspected tunnel is not recorded itself; the requests inside it are.
		return
	}

	r.g.requests.Add(r.client.Principal, r.client.Session, req.SiteHost, &req.Record, r.g.o.Clock.Now())
	if !r.opened || gatewayapi.IsRefusal(req.Record.Ending.Error) {
		// A tunnel that was counted when it opened can still be refused afterwards, because of its
		// TLS server name.
		r.count()
	}
	r.finishTurn()
}

func (r *route) endTracking() {
	tracked, record := r.req.Tracked, &r.req.Record
	if record.LeftWhileQueued() {
		tracked.LeftQueue(r.g.o.Clock.Since(record.Arrived))
	}
	tracked.End(record.Ending, gatewayapi.Results{
		Tries:        int64(r.req.Responses + r.req.PaidFailures),
		BlockedTries: record.BlockedTries,
	})
}

// finishTurn tells the pacing queue whether the request was sent early enough for its client to get
// the response. Tunnels are left out, because the gateway cannot see when a page ends inside a
// tunnel.
func (r *route) finishTurn() {
	if r.req.LastTry == nil || r.req.IsTunnel() || r.req.Upgrades() {
		return
	}
	if problem := r.req.Record.Ending.Error; problem == "" || problem == gatewayapi.CodeClientLeft {
		r.g.pacing.Finish(r.req.LastTry.Turn(), problem == gatewayapi.CodeClientLeft)
	}
}

// Inspect implements forwardproxy.Route.
func (r *route) Inspect(ctx context.Context, m *message.Request) (forwardproxy.Inspection, *message.Failure) {
	if !r.client.inspect || r.Exempt(m.Host) {
		return nil, nil
	}

	req := r.newRequest(m)
	if rejected := r.g.filters.Check(&req); rejected != nil {
		return nil, r.refuse(&req, rejected)
	}

	if err := r.g.issuer.Await(ctx); errors.Is(err, issuer.ErrNoAuthority) {
		return nil, failure.NoAuthority
	} else if err != nil {
		return nil, failure.NoIntermediate
	}
	r.inspected = &distrust.Tunnel{Principal: r.client.Principal, Host: req.SiteHost, Opened: r.g.o.Clock.Now()}
	return r, nil
}

// refuse records the rejection of a tunnel that has not entered the pipeline. It returns its
// argument why.
func (r *route) refuse(req *pipeline.Request, why *message.Failure) *message.Failure {
	r.req = *req
	r.req.Record.Begin(req.Method, req.Path, r.g.o.Clock.Now())
	r.req.Record.Ending = failure.Ending(why)
	r.track()
	return why
}

// ChecksServerName implements forwardproxy.Route.
func (r *route) ChecksServerName() bool {
	return r.opened && r.req.LastTry.AwaitsServerName()
}

// CheckServerName implements forwardproxy.Route.
func (r *route) CheckServerName(name string) *message.Failure {
	if r.req.LastTry.AllowsServerName(name) {
		return nil
	}
	if host := message.CanonicalHost(name); hostlist.IsCanonical(host) {
		r.req.SiteHost = host
	}
	r.req.Record.Ending = failure.Ending(failure.HostNotAllowed)
	return failure.HostNotAllowed
}

// CheckRelay implements forwardproxy.Inspection.
func (r *route) CheckRelay(m *message.Request) *message.Failure {
	req := r.newRequest(m)
	if rejected := filter.AllowedHosts(r.g.exits.HostsOf)(&req); rejected != nil {
		return r.refuse(&req, rejected)
	}
	return nil
}

// CanRelay implements forwardproxy.Inspection.
func (r *route) CanRelay(host string) bool {
	return !r.g.exits.HasOnlyPaidExits(&r.client.Client, message.CanonicalHost(host))
}

// Exempt implements forwardproxy.Inspection. A Site with passthrough exempts a host from inspection
// only if the client could get an exit in that Site's namespace.
func (r *route) Exempt(host string) bool {
	namespaces := r.g.sites.Index().PassthroughNamespaces(message.CanonicalHost(host))
	return r.hasExitIn(namespaces)
}

// Certificate implements forwardproxy.Inspection.
func (r *route) Certificate(name string) (*tls.Certificate, error) {
	return r.g.issuer.Certificate(message.CanonicalHost(name))
}

// Request implements forwardproxy.Inspection.
func (r *route) Request() forwardproxy.Route { return &route{g: r.g, client: r.client, inside: true} }

// Stream implements forwardproxy.Inspection.
func (r *route) Stream() (forwardproxy.Route, *message.Failure) {
	if full := r.g.admission.count(r.client); full != nil {
		return nil, full
	}
	return &route{g: r.g, client: r.client, inside: true, counted: true}, nil
}

// UploadMemory implements forwardproxy.Inspection.
func (r *route) UploadMemory() fair.Account { return r.g.memory.Optional.Of(r.client.Principal) }

// Mirrors implements forwardproxy.Inspection. As in Exempt, a Site that asks for mirroring applies
// only if the client could get an exit in that Site's namespace. Only the exits in that namespace
// then send the client's TLS handshake to the site.
func (r *route) Mirrors(host string) bool {
	if r.client.Mirror {
		return true
	}
	namespaces := r.g.sites.Index().MirrorNamespaces(message.CanonicalHost(host))
	return r.hasExitIn(namespaces)
}

// Mirror implements forwardproxy.Inspection.
func (r *route) Mirror(hello []byte) *message.Mirror {
	return &message.Mirror{Hello: hello, ID: mirrortls.ID(hello)}
}

// hasExitIn reports whether the client could get an exit in one of the namespaces.
func (r *route) hasExitIn(namespaces []string) bool {
	return len(namespaces) > 0 && slices.ContainsFunc(r.g.exits.NamespacesOf(&r.client.Client), func(own string) bool {
		return slices.Contains(namespaces, own)
	})
}
