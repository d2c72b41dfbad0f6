package evidence

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/platforms"
)

// PlatformResponse is an inspected response as it matters to package platforms.
type PlatformResponse struct {
	Fields  platforms.Fields
	Summary *site.Summary
	Sites   *site.Index
	Sent    time.Time
}

// describe reports false for a try that platforms do not concern. The ID of a vendor is used for only one site.
func (r *PlatformResponse) describe(t *Try) (_ platforms.Response, concerns bool) {
	if t.Crawled == nil || t.VendorID != nil || !t.Site.Learns() {
		return platforms.Response{}, false
	}
	return platforms.Response{
		Principal: t.Principal, Namespace: t.Spec.Namespace, Exit: t.ExitID, Host: &t.Crawled.Membership, Name: t.Host,
		Named: r.Fields.Platform(r.Sites, t.Spec.Namespace), Fields: r.Fields, Sign: r.Summary.Sign, RetryAfter: r.Summary.RetryAfter, Sent: r.Sent,
	}, true
}

// PlatformKey returns the key of the platform whose pauses and rate apply to t, or zero.
func (t *Try) PlatformKey() blocks.Key {
	key := t.Crawled.Platform().KeyIn(t.Spec.Namespace)
	if key == "" || t.VendorID != nil {
		return blocks.Key{}
	}
	return blocks.Key{Namespace: t.Spec.Namespace, Site: key}
}

// isLimitedWithPlatform reports whether the rejections of the host of t are likely to end by themselves.
func (t *Try) isLimitedWithPlatform(now time.Time) bool { return t.Crawled.Platform().IsLimiting(now) }

// onPlatform returns t as the record of its platform sees it.
func (t *Try) onPlatform() *Try {
	shared := *t
	shared.Scope = Scope{Key: t.PlatformKey()}
	return &shared
}

// shareOrigin makes r a request to the platform of t. Control requests and logins stay with each host.
func shareOrigin(t *Try, r *blocks.Request) {
	r.Origin.Site = t.PlatformKey()
	r.Origin.NoControls = true
	r.Login = 0
}

// OfPlatform is Get for p, which can be nil.
func (s Sites) OfPlatform(p *platforms.Platform, namespace string) *blocks.Site {
	key := p.KeyIn(namespace)
	if key == "" {
		return nil
	}
	return s.known.Get(blocks.Key{Namespace: namespace, Site: key})
}

// PlatformServed follows RecordServed.
func (s *Store) PlatformServed(t *Try, r PlatformResponse, served *blocks.Served, now time.Time) Effects {
	response, concerns := r.describe(t)
	if !concerns {
		return Effects{}
	}
	s.Platforms.Served(&response, r.Summary.Grade == site.Served && !blocks.IsRobots(served.Path), now)
	if t.PlatformKey() == (blocks.Key{}) {
		return Effects{}
	}
	shared := *served
	shareOrigin(t, &shared.Request)
	return s.RecordServed(t.onPlatform(), &shared, now)
}

// PlatformRejected returns nil unless the rejection r counts for the platform of its host. RecordOnPlatform then takes the place of Record.
func (s *Store) PlatformRejected(t *Try, r PlatformResponse, now time.Time) *platforms.Rejection {
	response, concerns := r.describe(t)
	if !concerns || !blocks.MayBeLimit(r.Summary.Sign) {
		return nil
	}
	return s.Platforms.Rejected(&response, now)
}

// RecordOnPlatform judges r as a limit, whatever its sign. Without control requests, nothing could show that it is a ban.
func (s *Store) RecordOnPlatform(t *Try, r *blocks.Rejection, shared *platforms.Rejection, now time.Time) Effects {
	shareOrigin(t, &r.Request)
	r.Corroborated = true
	r.FromGuest = t.Crawled.Membership.IsGuest()
	r.RetryAfter = shared.RetryAfter
	r.Sign = site.Sign{Outcome: site.Limited, Name: r.Sign.Name, Temporary: true, NamesEnd: shared.RetryAfter > 0}
	return s.Record(t.onPlatform(), r, now)
}

// BeginPlatformTest counts t as the test of an exit that is paused for its platform. It reports false if another request has been quicker.
func (s *Store) BeginPlatformTest(t *Try, e blocks.Exit, now time.Time) bool {
	known := s.Sites.OfPlatform(t.Crawled.Platform(), t.Spec.Namespace)
	standing := known.Standing(e, now)
	if standing.Test {
		known.Observe(blocks.Sending{Exit: e}, now)
	}
	return standing.Access == blocks.Open
}

func (s *Store) platformHost(f *gatewayapi.Finding) *platforms.Host {
	if h := s.Breadth.Find(f.Principal, f.Host); h != nil {
		return &h.Membership
	}
	return nil
}
