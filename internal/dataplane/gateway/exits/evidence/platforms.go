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

// describe converts r for package platforms. It reports false if platforms do not matter for the
// try, as for an exit ID of a rotating vendor, which is used for only one site.
func (r *PlatformResponse) describe(sub *Subject) (_ platforms.Response, concerns bool) {
	if sub.Crawled == nil || sub.VendorID != nil || !sub.Site.Learns() {
		return platforms.Response{}, false
	}

	return platforms.Response{
		Principal: sub.Principal, Namespace: sub.Spec.Namespace, Exit: sub.ExitID,
		Host: &sub.Crawled.Membership, Name: sub.Host,
		Named: r.Fields.Platform(r.Sites, sub.Spec.Namespace), Fields: r.Fields,
		Sign: r.Summary.Sign, RetryAfter: r.Summary.RetryAfter, Sent: r.Sent,
	}, true
}

// PlatformKey returns the key of the platform whose pauses and rate apply to sub, or zero.
func (sub *Subject) PlatformKey() blocks.Key {
	key := sub.Crawled.Platform().KeyIn(sub.Spec.Namespace)
	if key == "" || sub.VendorID != nil {
		return blocks.Key{}
	}
	return blocks.Key{Namespace: sub.Spec.Namespace, Site: key}
}

// isLimitedWithPlatform reports whether the rejections of the host of sub are likely to end by
// themselves.
func (sub *Subject) isLimitedWithPlatform(now time.Time) bool {
	return sub.Crawled.Platform().IsLimiting(now)
}

// onPlatform returns a copy of sub whose evidence goes to the record of its platform.
func (sub *Subject) onPlatform() *Subject {
	shared := *sub
	shared.Scope = Scope{Key: sub.PlatformKey()}
	return &shared
}

// shareOrigin changes r so that it counts as a request to the platform of sub. It turns off control
// requests and clears the login, because both belong to a single host.
func shareOrigin(sub *Subject, r *blocks.Request) {
	r.Origin.Site = sub.PlatformKey()
	r.Origin.NoControls = true
	r.Login = 0
}

// OfPlatform returns the record of the platform p in a namespace, or nil. p can be nil.
func (s Sites) OfPlatform(p *platforms.Platform, namespace string) *blocks.Site {
	key := p.KeyIn(namespace)
	if key == "" {
		return nil
	}
	return s.known.Get(blocks.Key{Namespace: namespace, Site: key})
}

// PlatformServed records a normal response for the platform of its host. It is called after
// RecordServed.
func (s *Store) PlatformServed(sub *Subject, r PlatformResponse, served *blocks.Served, now time.Time) Effects {
	response, concerns := r.describe(sub)
	if !concerns {
		return Effects{}
	}

	s.Platforms.Served(&response, r.Summary.Grade == site.Served && !blocks.IsRobots(served.Path), now)
	if sub.PlatformKey() == (blocks.Key{}) {
		return Effects{}
	}

	shared := *served
	shareOrigin(sub, &shared.Request)
	return s.RecordServed(sub.onPlatform(), &shared, now)
}

// PlatformRejected returns nil unless the rejection r counts for the platform of its host. If it
// does count, the caller must use RecordOnPlatform instead of RecordRejection.
func (s *Store) PlatformRejected(sub *Subject, r PlatformResponse, now time.Time) *platforms.Rejection {
	response, concerns := r.describe(sub)
	if !concerns || !blocks.MayBeLimit(r.Summary.Sign) {
		return nil
	}
	return s.Platforms.Rejected(&response, now)
}

// RecordOnPlatform records the rejection r for the platform as a rate limit, whatever its sign. A
// platform gets no control requests, so nothing could show that the rejection is a ban.
func (s *Store) RecordOnPlatform(
	sub *Subject, r blocks.Rejection, shared *platforms.Rejection, now time.Time,
) (*blocks.RejectedTry, Effects) {
	shareOrigin(sub, &r.Request)
	r.Corroborated = true
	r.FromGuest = sub.Crawled.Membership.IsGuest()
	r.RetryAfter = shared.RetryAfter
	r.Sign = site.Sign{Outcome: site.Limited, Name: r.Sign.Name, Temporary: true, HasRetryAfter: shared.RetryAfter > 0}
	return s.RecordRejection(sub.onPlatform(), r, now)
}

// BeginPlatformTest counts sub as the test of an exit that is paused for its platform. It reports
// false if another request has begun that test first.
func (s *Store) BeginPlatformTest(sub *Subject, e blocks.Exit, now time.Time) bool {
	known := s.Sites.OfPlatform(sub.Crawled.Platform(), sub.Spec.Namespace)
	standing := known.Availability(e, now)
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
