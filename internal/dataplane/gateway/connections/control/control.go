// Package control sends control requests: GETs of the gateway's own, with header fields of a
// client's request, that show whether a site refuses an exit or a URL. Package exits asks for them
// and weighs their responses.
package control

import (
	"context"
	"fmt"
	"net/http"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
)

// maxDrained is the length up to which a page is read although its content is not needed. The
// vendor has already sent and billed that much, and reading it keeps the connection usable.
const maxDrained = 256 << 10

// Options configure a Sender. All but Review are required.
type Options struct {
	Sender *send.Sender
	Usage  *accounting.Usage
	// Allows reports whether robots.txt allows a request through an exit of that namespace. It must
	// not block.
	Allows func(namespace string, req *message.Request) bool
	// Review has the last word on a response that no rule has matched.
	Review func(Response) site.Summary
	// Timeout bounds the wait for the response, unless the site is known to be slow. Connecting may
	// take two thirds of this time.
	Timeout time.Duration
	Clock   clock.PassiveClock
	Log     logr.Logger
}

// Sender sends control requests in the background. It is safe for concurrent use.
type Sender struct {
	o Options
	// life is the context of all control requests. Stop cancels it.
	life    context.Context //nolint:containedctx // control requests outlive the requests that cause them
	end     context.CancelFunc
	running sync.WaitGroup
}

// NewSender returns a Sender that must be stopped.
func NewSender(o Options) *Sender {
	s := &Sender{o: o}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// Stop makes control requests fail from now on, and blocks until all of them have ended. The
// function cut must abort the control requests that are still connecting.
func (s *Sender) Stop(cut func()) {
	s.end()
	cut()
	s.running.Wait()
}

// Start carries out checks, each a series of control requests, in the background. from is the
// client's request that caused the checks. It is not used after Start returns. The result lists
// the control requests as they end, and is nil if there are no checks.
func (s *Sender) Start(checks []*exits.Check, from *message.Request) *requestlog.Series {
	if len(checks) == 0 {
		return nil
	}

	template := &message.Request{
		Head:        from.Clone(),
		Style:       from.Style,
		Destination: from.Destination,
		Authority:   from.Authority,
	}
	template.Fields = slices.DeleteFunc(template.Fields, ownership.IsPersonal)

	log := &requestlog.Series{}
	s.start(checks, template, log)
	return log
}

func (s *Sender) start(checks []*exits.Check, template *message.Request, log *requestlog.Series) {
	for _, check := range checks {
		s.running.Go(func() {
			for c := check.Next(s.life); c != nil; c = check.Next(s.life) {
				s.start(check.Report(s.send(c, template, log)), template, log)
			}
		})
	}
}

// send sends the control request c, and returns its result.
func (s *Sender) send(
	c *exits.ControlRequest, template *message.Request, log *requestlog.Series,
) (got exits.ControlResult) {
	defer func() {
		// A fault that one site's bytes trigger must not end the process.
		if v := recover(); v != nil {
			s.o.Log.Error(nil, "panic during a control request",
				"panic", fmt.Sprintf("%T", v), "stack", string(debug.Stack()))
			c.Try.Cut()
			got = exits.ControlResult{}
		}
	}()

	s.obeyRobots(c, template)
	if c.Costly && c.Had == 0 {
		// Some servers do not implement HEAD, and some refuse it. Only a clear success saves the GET.
		got = s.fetch(c, controlRequest(template, c, http.MethodHead), log)
		succeeded := got.Outcome == site.Normal && got.Grade >= site.Redirected
		if succeeded || got.Outcome == site.Unreachable || !got.Conclusive {
			return got
		}
	}
	return s.fetch(c, controlRequest(template, c, http.MethodGet), log)
}

// obeyRobots changes c to the most similar request that robots.txt allows. As a last resort, that
// is a request for robots.txt itself, which gives weaker evidence.
func (s *Sender) obeyRobots(c *exits.ControlRequest, template *message.Request) {
	allows := func() bool { return s.o.Allows(c.Try.Proxy().Namespace, controlRequest(template, c, http.MethodGet)) }
	if c.Random && !allows() {
		c.Random = false
	}
	if !allows() {
		c.Path = "/robots.txt"
	}
}

func (s *Sender) fetch(c *exits.ControlRequest, req *message.Request, log *requestlog.Series) exits.ControlResult {
	t := c.Try
	order := send.Order{Reason: send.Control, Request: req, Exit: t, Page: c.Path, MayResend: true}
	if c.Precautionary {
		order.Reason = send.PageCheck
	}
	order.Attempt = s.attempt(c, !c.Fresh && c.Connection != quality.NewConnection)

	resp, fault := s.o.Sender.Send(s.life, order)
	if fault != nil && fault.ClosedWhileIdle() {
		order.Attempt = s.attempt(c, false)
		resp, fault = s.o.Sender.Send(s.life, order)
	}

	if fault != nil && fault.Cause == transport.Withheld {
		return exits.ControlResult{}
	}

	attempt := order.Attempt
	if fault != nil {
		summary := site.Summary{Sign: fault.Sign()}
		s.o.Usage.AddControl(t.UsageKey(), summary, false)
		log.Add(reasonOf(c), t.Proxy().Name, gatewayapi.Ending{Result: gatewayapi.Failed})
		return exits.ControlResult{
			Summary:     summary,
			Conclusive:  summary.Outcome == site.Unreachable && !t.WasCut() && s.life.Err() == nil,
			ProxyIsDown: fault.Progress == transport.Dialing,
		}
	}
	defer resp.Body.Close()

	s.awaitBody(c, resp)
	summary := Summarize(t, attempt, req, resp, s.o.Clock.Now())
	reviewed := Response{Response: resp, Try: t, Request: req, IsControl: true, ByRules: summary, Checked: summary}
	if c.Had != 0 {
		checked := t.Site().CheckExpected(summary, req, &resp.Head, func() message.Prefix {
			return resp.Peek(maxDrained)
		})
		if checked.Lacks == 0 || checked.Lacks == c.Had {
			// The result counts only if the page lacks no expected text, or exactly the texts that it
			// had before. Otherwise the Site was edited, and the page may never have had the new text.
			reviewed.Checked = checked
		}
	}
	summary = s.Review(reviewed)
	if summary.Outcome == site.Refused {
		summary.Outline = site.OutlineOf(&req.Head, &resp.Head)
	}

	s.o.Usage.AddControl(t.UsageKey(), summary, true)
	log.Add(reasonOf(c), t.Proxy().Name, requestlog.EndingOf(&summary, resp.Status))
	if resp.Length <= maxDrained {
		resp.Copy(maxDrained)
	}
	if c.Connection != quality.AnyConnection && summary.Outcome != site.Normal {
		attempt.KeepIn = transport.RejectedPool
	}
	return exits.ControlResult{Summary: summary, Conclusive: true, Reused: attempt.Reused}
}

// awaitBody waits longer for a slow body than the rules that classify responses would, if the
// result of the control request c depends on the body, or if its connection must stay open.
func (s *Sender) awaitBody(c *exits.ControlRequest, resp *message.Response) {
	switch wait := s.o.Timeout / 3; {
	case resp.Length > maxDrained:
	case c.NeedsConnection, c.Had != 0:
		// A body that is left unread closes its connection, and cannot be found to lack an expected
		// text.
		resp.Body.Peek(maxDrained, wait)
	case c.Full && resp.Length <= site.BodyLimit && site.IsHTML(&resp.Head):
		resp.Body.Peek(site.BodyLimit, wait)
	}
}

func (s *Sender) attempt(c *exits.ControlRequest, reuse bool) *transport.Attempt {
	a := &transport.Attempt{
		ConnectTimeout:  s.o.Timeout * 2 / 3,
		ResponseTimeout: max(s.o.Timeout, 2*c.Slowest),
		Reuse:           reuse,
	}
	if c.Connection == quality.RejectedConnection {
		a.TakeFrom = transport.RejectedPool
		a.KeepIn = transport.RejectedPool
	}
	return a
}

// Summarize classifies the response to req, which came through the try t. A proxy's own error page
// is taken to mean that the site is unreachable.
func Summarize(
	t *exits.Try, a *transport.Attempt, req *message.Request, resp *message.Response, now time.Time,
) site.Summary {
	summary := t.Site().Summarize(req.Path, resp, now)
	if summary.Result == site.OK && a.IsProxysError(req, &resp.Head) {
		return site.Summary{Classification: summary.Classification, Sign: site.NoConnection}
	}

	// Many sites serve static files even to a banned exit. A 304 has no Content-Type that would
	// identify such a file, so the request has to show it.
	if resp.Status == http.StatusNotModified && summary.Outcome == site.Normal && ownership.IsForStaticFile(req) {
		summary.Static = true
	}
	return summary
}
