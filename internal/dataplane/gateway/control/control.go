// Package control sends control requests: GETs of the gateway's own, with header fields of a client's request, that show whether a site
// refuses an exit or a URL. Package exits asks for them and weighs their responses.
package control

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// Options configure a Sender. All are required.
type Options struct {
	Transport *transport.Transport
	Usage     *accounting.Usage
	// Timeout bounds connecting, and again the wait for the response.
	Timeout time.Duration
	Clock   clock.PassiveClock
	Log     logr.Logger
}

// Sender is safe for concurrent use.
type Sender struct {
	o Options
	// life ends with Stop.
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

// Stop makes control requests fail from now on. cut must cut those that are connecting. Stop blocks until all have ended.
func (s *Sender) Stop(cut func()) {
	s.end()
	cut()
	s.running.Wait()
}

// Start carries out check, which can be nil, in the background. from is the request that has caused it, and is not used afterwards.
func (s *Sender) Start(check *exits.Check, from *message.Request) {
	if check == nil {
		return
	}
	req := controlRequest(from, check.Path, check.AsSent)
	s.running.Go(func() {
		for check.Report(s.send(check, req)) {
		}
	})
}

// send returns zero if there is no response. Apart from the queue of a paced site, it takes at most four timeouts.
func (s *Sender) send(check *exits.Check, req *message.Request) (summary site.Summary) {
	defer func() {
		// A fault that one site's bytes trigger must not end the process.
		if v := recover(); v != nil {
			s.o.Log.Error(nil, "panic during a control request", "panic", fmt.Sprintf("%T", v), "stack", string(debug.Stack()))
			check.Try.Cut()
			summary = site.Summary{}
		}
	}()
	if !check.AwaitTurn(s.life) {
		return site.Summary{}
	}
	resp, fault := s.roundTrip(check.Try, req, true)
	if fault != nil && fault.Reused && fault.Cause != transport.TimedOut { // the site may have closed the idle connection just then
		resp, fault = s.roundTrip(check.Try, req, false)
	}
	if fault != nil {
		return site.Summary{}
	}
	defer resp.Body.Close()
	summary = check.Try.Site().Summarize(req.Path, resp, s.o.Clock.Now())
	s.o.Usage.AddControl(check.Try.UsageKey(), summary.Result)
	if resp.Length <= site.BodyLimit { // reading it saves the connection, but the rest of a large body would only cost traffic
		resp.Copy(site.BodyLimit)
	}
	return summary
}

func (s *Sender) roundTrip(t *exits.Try, req *message.Request, reuse bool) (*message.Response, *transport.Fault) {
	return s.o.Transport.RoundTrip(s.life, req, &transport.Attempt{Route: t.Route(), ConnectTimeout: s.o.Timeout, ResponseTimeout: s.o.Timeout, Reuse: reuse})
}
