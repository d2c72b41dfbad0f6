// Package cache keeps the scripts, styles and fonts of browsers in memory, so that a vendor bills each of them once. It is a shared cache as
// in RFC 9111, except that it ignores a request's no-cache, which Playwright sends with every request. It never revalidates.
//
// The Stage decides by the rules in request.go and response.go. A body is copied on its way to the first client (recording.go), kept in
// the store (store.go), and replayed from there (entry.go). For clients without the cache, estimate.go counts what it would have saved.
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

// longestWait bounds the wait for another request's fetch, whose client may have stopped reading. It leaves half of the 30 seconds that
// browser libraries allow for a page.
const longestWait = 15 * time.Second

// Options configure a Stage. All are required.
type Options struct {
	// Size bounds the bytes of all principals, including the bodies that are being received or sent. With 0, nothing is stored.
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

// authorize returns the key of req. A tunnel can outlast its token, and a hit never reaches the stage that would notice that.
func (s *Stage) authorize(req *pipeline.Request) (key, *message.Failure) {
	login, refusal := s.o.Authenticate(req.From)
	if refusal != nil {
		return key{}, failure.OfRefusal(refusal)
	}
	return keyOf(req, login.Filter), nil
}

// serve waits for at most one fetch of another request.
func (s *Stage) serve(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	for mayWait := true; ; mayWait = false {
		k, rejected := s.authorize(req)
		if rejected != nil {
			return nil, rejected
		}
		now := s.o.Clock.Now()
		found := s.store.find(k, &req.Head, now)
		if found.hit != nil {
			return s.replay(req, found.hit, now), nil
		}
		if found.awaited == nil || !mayWait {
			return s.fetch(ctx, req, &fill{store: s.store, key: k, done: found.led})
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
	saved := gatewayapi.CacheUse{Hits: 1, SavedBytes: int64(len(e.content)), SavedCost: e.cost}
	s.o.Usage.AddCacheUse(accounting.Key{Group: e.group, Principal: req.From.Principal, Target: req.SiteHost}, saved)
	req.Tracked.AddCacheUse(saved)
	req.Record.Ending = gatewayapi.Ending{Result: gatewayapi.OK, Status: http.StatusOK}
	return &message.Response{Head: e.headAt(now), Body: &replayed{store: s.store, entry: e}}
}

// fetch passes req on, and stores the response once its client has all of it.
func (s *Stage) fetch(ctx context.Context, req *pipeline.Request, f *fill) (*message.Response, *message.Failure) {
	var body *recording
	defer func() {
		if body == nil { // also after a panic, so that no request waits in vain
			f.end()
		}
	}()
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed != nil {
		return nil, failed
	}
	reuse, isStorable := s.judge(req, resp)
	if !isStorable {
		if resp.Status == http.StatusOK { // an error may be gone with the next request
			s.store.markUnstorable(f.key, s.o.Clock.Now())
		}
		return resp, nil
	}
	try := req.LastTry
	e := &entry{terms: reuse, principal: f.key.principal, fields: storedFields(&resp.Head), group: try.UsageKey().Group}
	f.expect(resp.Length)
	body = record(resp, f.append, func(got received) {
		defer f.end()
		// The rest of a resumed body has come through another try, whose certificate has not been judged.
		if got.isWhole && req.LastTry == try {
			e.cost = costOf(try, got.size)
			f.keep(e)
		}
	})
	return resp, nil
}

// judge reports whether the response that an exit has got may be stored.
func (s *Stage) judge(req *pipeline.Request, resp *message.Response) (_ terms, isStorable bool) {
	try := req.LastTry
	mayBeForged := try.Proxy().SiteCA != "" || try.Site().SkipsVerification(req.SiteHost)
	if mayBeForged || req.Classification.Result != site.OK || resp.Length > int64(s.store.maxBody) {
		return terms{}, false
	}
	return termsOf(&req.Head, &resp.Head, req.Record.Arrived, s.o.Clock.Now())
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

// countIfAvoidable adds resp to the usage if the cache would have had it.
func (s *Stage) countIfAvoidable(req *pipeline.Request, resp *message.Response) {
	reuse, isStorable := s.judge(req, resp)
	if !isStorable {
		return
	}
	k, try := keyOf(req, gatewayapi.Filter{}), req.LastTry
	record(resp, func([]byte) {}, func(got received) {
		if got.isWhole && got.size <= int64(s.store.maxBody) && s.estimate.repeats(k, &reuse, s.o.Clock.Now()) {
			avoidable := gatewayapi.CacheUse{AvoidableBytes: got.size, AvoidableCost: costOf(try, got.size)}
			s.o.Usage.AddCacheUse(try.UsageKey(), avoidable)
			req.Tracked.AddCacheUse(avoidable)
		}
	})
}
