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

// describe reports false for a try that platforms do not concern. The ID of a vendor is used for
// only one site.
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

// onPlatform returns sub as the record of its platform sees it.
func (sub *Subject) onPlatform() *Subject {
	shared := *sub
	shared.Scope = Scope{Key: sub.PlatformKey()}
	return &shared
}

// shareOrigin makes r a request to the platform of sub. Control requests and logins stay with each host.
func shareOrigin(sub *Subject, r *blocks.Request) {
	r.Origin.Site = sub.PlatformKey()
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

// PlatformRejected returns nil unless the rejection r counts for the platform of its host.
// RecordOnPlatform then takes the place of RecordRejection.
func (s *Store) PlatformRejected(sub *Subject, r PlatformResponse, now time.Time) *platforms.Rejection {
	response, concerns := r.describe(sub)
	if !concerns || !blocks.MayBeLimit(r.Summary.Sign) {
		return nil
	}
	return s.Platforms.Rejected(&response, now)
}

// RecordOnPlatform judges r as a limit, whatever its sign. Without control requests, nothing could
// show that it is a ban.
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
// false if another request has been quicker.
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
