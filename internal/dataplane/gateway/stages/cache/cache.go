// Package cache keeps the scripts, styles and fonts of browsers in memory, so that a vendor bills
// each file only once or twice. It is a shared cache as in RFC 9111, except that it ignores a
// request's no-cache, which Playwright sends with every request. A response that is not fresh is
// revalidated through the exit of each request.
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
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// longestWait bounds how long a request waits for other requests to fetch the same file, because
// their clients may stop reading. It leaves half of the 30 seconds that browser libraries allow for
// a page.
const longestWait = 15 * time.Second

// Options configure a Stage. All are required.
type Options struct {
	// Size bounds the bytes of all principals, including the bodies that are being received or
	// sent. With 0, nothing is stored.
	Size int
	// Authenticate checks a client's credentials, like the method of the same name of
	// exits.Manager.
	Authenticate func(*exits.Client) (exits.Login, *exits.Refusal)
	Usage        *accounting.Usage
	// Shared reports whether the gateway serves more than one principal.
	Shared func() bool
	Clock  clock.Clock
}

// Stage is the pipeline stage that serves requests from the cache and fills it. It is safe for
// concurrent use.
type Stage struct {
	o        Options
	next     pipeline.Stage
	store    *store
	estimate estimate
}

// New returns the cache stage, which passes the requests that it cannot serve to next.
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

// authorize checks the client's token again, and returns the cache key of req. The check is needed
// because a tunnel can outlast its token, and a cache hit never reaches the later stage that would
// notice that.
func (s *Stage) authorize(req *pipeline.Request) (key, *message.Failure) {
	login, refusal := s.o.Authenticate(req.From)
	if refusal != nil {
		return key{}, failure.OfRefusal(refusal)
	}
	return keyOf(req, login.Filter), nil
}

// serve responds from the store, or else asks the site. If the store says that another request is
// fetching the same file, serve first waits for that fetch and looks again.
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
				done:    found.ownFetch,
			})
		}

		if failed := s.await(ctx, req, found.awaited); failed != nil {
			return nil, failed
		}
	}
}

// await waits for another request's fetch, which closes the channel fetched. It returns nil if req
// may continue after the wait.
func (s *Stage) await(ctx context.Context, req *pipeline.Request, fetched <-chan struct{}) *message.Failure {
	req.Client.Suspend()
	defer req.Client.Touch()

	deadline := req.Record.Arrived.Add(longestWait)
	for !isClosed(fetched) && !req.Client.Left() && timing.Wait(ctx, s.o.Clock, fetched, deadline) {
	}
	if ctx.Err() != nil || req.Client.Left() {
		return failure.NothingFree
	}
	return req.Filters.Check(req) // The token's hosts or the Site may have changed during the wait.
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

// askSite revalidates the entry stale with the site, or fetches the file if stale is nil.
func (s *Stage) askSite(
	ctx context.Context, req *pipeline.Request, stale *entry, f *fill,
) (*message.Response, *message.Failure) {
	defer func() {
		if !f.isRecording {
			// The fill ends even after a panic, so that no other request waits for it in vain.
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

// collect returns resp, and arranges for it to be stored once the client has received all of it.
func (s *Stage) collect(req *pipeline.Request, resp *message.Response, f *fill) *message.Response {
	e := s.entryOf(req, resp, f)
	if e == nil {
		if resp.Status == http.StatusOK {
			// Only a 200 marks the URL as not storable, because an error may be gone with the next
			// request.
			s.store.markUnstorable(f.key, s.o.Clock.Now())
		}
		return resp
	}

	try := req.LastTry
	f.expect(resp.Length)
	f.isRecording = true
	record(resp, f.append, func(got received) {
		defer f.end()
		// A resumed body is not stored, because its rest came through another try, whose
		// certificate the cache has not checked for trust.
		if got.isWhole && req.LastTry == try {
			e.cost = costOf(try, got.size)
			f.keep(e, s.o.Clock.Now())
		}
	})
	return resp
}

// entryOf returns the cache entry for resp, still without its body. It returns nil if resp may not
// be stored or could never be reused.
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

// judge reports whether resp, which came through an exit, may be stored, and returns the terms of
// its reuse. asked is the head of the request as the client sent it.
func (s *Stage) judge(req *pipeline.Request, asked *message.Head, resp *message.Response) (_ terms, isStorable bool) {
	if !isTrusted(req) || resp.Length > int64(s.store.maxBody) {
		return terms{}, false
	}
	return termsOf(asked, &resp.Head, req.Record.Arrived, s.o.Clock.Now())
}

// isTrusted reports whether the last response to req surely comes from the site itself, and is not
// a block page.
func isTrusted(req *pipeline.Request) bool {
	try := req.LastTry
	mayBeForged := try.Proxy().SiteCA != "" || try.Site().SkipsVerification(req.SiteHost)
	return !mayBeForged && req.Classification.Result == site.OK
}

func isPaid(p *gatewayapi.Proxy) bool { return p.PerGB > 0 || p.PerRequest > 0 }

// costOf returns what it would cost to fetch a body of that size once more through the proxy of the
// try t.
func costOf(t *exits.Try, size int64) money.Amount {
	return new(money.Till).Bytes(size, t.Proxy().PerGB).Plus(t.Proxy().PerRequest)
}

func (s *Stage) passAndInvalidate(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	k, rejected := s.authorize(req)
	if rejected != nil {
		return nil, rejected
	}
	defer s.store.forget(k) // The site may have changed the resource even if the request fails.
	return s.next.RoundTrip(ctx, req)
}

func (s *Stage) passAndEstimate(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed == nil && isPaid(req.LastTry.Proxy()) && mayUseCache(req) {
		s.countIfAvoidable(req, resp)
	}
	return resp, failed
}

// countIfAvoidable counts resp in the usage as avoidable traffic if the cache would have had a
// fresh copy. It compares no bodies, so it assumes that every fresh file is public, and it leaves
// out what revalidation would save.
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
