// Package cache keeps the scripts, styles and fonts of browsers in memory, so that a vendor bills
// each once or twice. It is a shared cache as in RFC 9111, except that it ignores a request's
// no-cache, which Playwright sends with every request. A response that is not fresh is revalidated
// through the exit of each request.
//
// The Stage decides by the rules in request.go and response.go. A body is copied on its way to the
// first client (recording.go), kept in the store (store.go), and replayed from there (entry.go) to
// the visitors that audience.go allows. revalidate.go sends the conditions of validator.go. For
// clients without the cache, estimate.go counts what the fresh responses would have saved.
package cache

import (
	"context"
	"net/http"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// longestWait bounds the wait for the fetches of other requests, whose clients may stop reading. It
// leaves half of the 30 seconds that browser libraries allow for a page.
const longestWait = 15 * time.Second

// Options configure a Stage. All are required.
type Options struct {
	// Size bounds the bytes of all principals, including the bodies that are being received or
	// sent. With 0, nothing is stored.
	Size int
	// Authenticate is that of exits.Manager.
	Authenticate func(*exits.Client) (exits.Login, *exits.Refusal)
	Usage        *accounting.Usage
	// Shared reports whether the gateway serves more than one principal.
	Shared func() bool
	Clock  clock.Clock
}

// Stage is safe for concurrent use.
type Stage struct {
	o        Options
	next     pipeline.Stage
	store    *store
	estimate estimate
}

// New returns the stage.
func New(o Options, next pipeline.Stage) *Stage {
	return &Stage{o: o, next: next, store: newStore(o.Size, o.Shared)}
}

// Used returns how many bytes of Options.Size are in use.
func (s *Stage) Used() int { return s.store.used() }

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	switch {
	case req.Inside != message.TLSTunnel, !req.Inspected, req.From.Pin != "", s.o.Size == 0:
	case !req.From.Cache:
		return s.passAndEstimate(ctx, req)
	case mayUseCache(req):
		return s.serve(ctx, req)
	case mayChangeURL(req.Method):
		return s.passAndInvalidate(ctx, req)
	}
	return s.next.RoundTrip(ctx, req)
}

// authorize returns the key of req. A tunnel can outlast its token, and a hit never reaches the
// stage that would notice that.
func (s *Stage) authorize(req *pipeline.Request) (key, *message.Failure) {
	login, refusal := s.o.Authenticate(req.From)
	if refusal != nil {
		return key{}, failure.OfRefusal(refusal)
	}
	return keyOf(req, login.Filter), nil
}

// serve responds from the store or asks the site, after it has waited for as many fetches of other
// requests as the store advises.
func (s *Stage) serve(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	for q := (query{head: &req.Head, visitor: visitorOf(req)}); ; q.waits++ {
		var rejected *message.Failure
		if q.key, rejected = s.authorize(req); rejected != nil {
			return nil, rejected
		}

		now := s.o.Clock.Now()
		found := s.store.find(q, now)
		if found.hit != nil {
			return s.replay(req, found.hit, now), nil
		}
		if found.awaited == nil {
			return s.askSite(ctx, req, found.stale, &fill{
				store:   s.store,
				key:     q.key,
				request: req.Request,
				visitor: q.visitor,
				done:    found.led,
			})
		}

		if failed := s.await(ctx, req, found.awaited); failed != nil {
			return nil, failed
		}
	}
}

// await returns nil if req goes on after the wait.
func (s *Stage) await(ctx context.Context, req *pipeline.Request, fetched <-chan struct{}) *message.Failure {
	req.Client.Suspend()
	defer req.Client.Touch()

	deadline := req.Record.Arrived.Add(longestWait)
	for !isClosed(fetched) && !req.Client.Left() && timing.Wait(ctx, s.o.Clock, fetched, deadline) {
	}
	if ctx.Err() != nil || req.Client.Left() {
		return failure.NothingFree
	}
	return req.Filters.Check(req) // the token's hosts or the Site may have changed meanwhile
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (s *Stage) replay(req *pipeline.Request, e *entry, now time.Time) *message.Response {
	saved := gatewayapi.CacheUse{Hits: 1, SavedBytes: int64(len(e.body.content)), SavedCost: e.cost}
	s.o.Usage.AddCacheUse(accounting.Key{Group: e.group, Principal: req.From.Principal, Target: req.SiteHost}, saved)
	req.Tracked.AddCacheUse(saved)
	req.Tracked.MarkCached()
	req.Record.Ending = gatewayapi.Ending{Result: gatewayapi.OK, Status: http.StatusOK}
	return &message.Response{Head: e.headAt(now), Body: &replayed{store: s.store, entry: e}}
}

// askSite revalidates stale, or fetches the file if that is nil.
func (s *Stage) askSite(
	ctx context.Context, req *pipeline.Request, stale *entry, f *fill,
) (*message.Response, *message.Failure) {
	defer func() {
		if !f.isRecording { // also after a panic, so that no request waits in vain
			f.end()
		}
	}()
	if stale != nil {
		return s.revalidate(ctx, req, stale, f)
	}
	return s.fetch(ctx, req, f)
}

func (s *Stage) fetch(ctx context.Context, req *pipeline.Request, f *fill) (*message.Response, *message.Failure) {
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed != nil {
		return nil, failed
	}
	return s.collect(req, resp, f), nil
}

// collect returns resp, and stores it once its client has all of it.
func (s *Stage) collect(req *pipeline.Request, resp *message.Response, f *fill) *message.Response {
	e := s.entryOf(req, resp, f)
	if e == nil {
		if resp.Status == http.StatusOK { // an error may be gone with the next request
			s.store.markUnstorable(f.key, s.o.Clock.Now())
		}
		return resp
	}

	try := req.LastTry
	f.expect(resp.Length)
	f.isRecording = true
	record(resp, f.append, func(got received) {
		defer f.end()
		// The rest of a resumed body has come through another try, whose certificate has not been
		// judged.
		if got.isWhole && req.LastTry == try {
			e.cost = costOf(try, got.size)
			f.keep(e, s.o.Clock.Now())
		}
	})
	return resp
}

// entryOf returns an entry without a body, or nil if resp may not be stored or could never be reused.
func (s *Stage) entryOf(req *pipeline.Request, resp *message.Response, f *fill) *entry {
	reuse, isStorable := s.judge(req, &f.request.Head, resp)
	if !isStorable {
		return nil
	}

	stored := message.Head{Fields: storedFields(&resp.Head)}
	e := &entry{
		terms: reuse, principal: f.key.principal, fields: stored.Fields, group: req.LastTry.UsageKey().Group,
		audience: newAudience(f.visitor), validator: validatorOf(&stored),
	}
	e.conditions = e.validator.firstConditions()
	if !e.isReusable() || sizeOf(e.fields) > maxFieldsSize {
		return nil
	}
	return e
}

// judge reports whether the response that an exit has got may be stored. asked is the head that the
// client has sent.
func (s *Stage) judge(req *pipeline.Request, asked *message.Head, resp *message.Response) (_ terms, isStorable bool) {
	if !isTrusted(req) || resp.Length > int64(s.store.maxBody) {
		return terms{}, false
	}
	return termsOf(asked, &resp.Head, req.Record.Arrived, s.o.Clock.Now())
}

// isTrusted reports whether the last response to req is the site's own, and no block.
func isTrusted(req *pipeline.Request) bool {
	try := req.LastTry
	mayBeForged := try.Proxy().SiteCA != "" || try.Site().SkipsVerification(req.SiteHost)
	return !mayBeForged && req.Classification.Result == site.OK
}

func isPaid(p *gatewayapi.Proxy) bool { return p.PerGB > 0 || p.PerRequest > 0 }

// costOf returns what one more fetch of a body through the proxy of t would cost.
func costOf(t *exits.Try, size int64) money.Amount {
	return new(money.Till).Bytes(size, t.Proxy().PerGB).Plus(t.Proxy().PerRequest)
}

func (s *Stage) passAndInvalidate(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	k, rejected := s.authorize(req)
	if rejected != nil {
		return nil, rejected
	}
	defer s.store.forget(k) // the site may have acted even if the request fails
	return s.next.RoundTrip(ctx, req)
}

func (s *Stage) passAndEstimate(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed == nil && isPaid(req.LastTry.Proxy()) && mayUseCache(req) {
		s.countIfAvoidable(req, resp)
	}
	return resp, failed
}

// countIfAvoidable adds resp to the usage if the cache would have had a fresh copy. It compares no
// bodies, so it takes every fresh file for a public one, and leaves out what revalidation would save.
func (s *Stage) countIfAvoidable(req *pipeline.Request, resp *message.Response) {
	if setsCookie(&resp.Head) {
		return
	}

	reuse, isStorable := s.judge(req, &req.Head, resp)
	if !isStorable || !reuse.arrivedFresh {
		return
	}

	k, from, try := keyOf(req, gatewayapi.Filter{}), visitorOf(req), req.LastTry
	record(resp, func([]byte) {}, func(got received) {
		if got.isWhole && got.size <= int64(s.store.maxBody) && s.estimate.repeats(k, from, &reuse, s.o.Clock.Now()) {
			avoidable := gatewayapi.CacheUse{AvoidableBytes: got.size, AvoidableCost: costOf(try, got.size)}
			s.o.Usage.AddCacheUse(try.UsageKey(), avoidable)
			req.Tracked.AddCacheUse(avoidable)
		}
	})
}
