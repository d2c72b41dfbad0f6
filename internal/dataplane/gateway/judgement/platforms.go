package judgement

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/internal/platforms"
)

// PlatformFields has the header fields of a response that can name its hosting platform.
type PlatformFields = platforms.Fields

// PlatformFieldsOf returns those fields of a response, without copying them.
var PlatformFieldsOf = platforms.FieldsOf

// PlatformRejection is a rejection that counts against the limit of a hosting platform.
type PlatformRejection = platforms.Rejection

// PlatformResponse has the parts of a response that package platforms needs to find the hosts that
// share the rate limit of a hosting platform.
type PlatformResponse struct {
	Fields  platforms.Fields
	Summary *site.Summary
	Sites   *site.Index
	Sent    time.Time
}

// describe converts r for package platforms, which finds the hosts that share the rate limit of a
// hosting platform. It reports false if platforms do not matter for the try, as for an exit ID of a
// rotating vendor, which is used for only one site.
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

// PlatformKey returns the key of the hosting platform whose pauses and rate limit the host of sub
// shares with other hosts, or zero.
func (sub *Subject) PlatformKey() blocks.Key {
	key := sub.Crawled.Platform().KeyIn(sub.Spec.Namespace)
	if key == "" || sub.VendorID != nil {
		return blocks.Key{}
	}
	return blocks.Key{Namespace: sub.Spec.Namespace, Site: key}
}

// isLimitedWithPlatform reports whether the host of sub belongs to a hosting platform that is
// currently limiting requests. The host's rejections are then likely to end by themselves.
func (sub *Subject) isLimitedWithPlatform(now time.Time) bool {
	return sub.Crawled.Platform().IsLimiting(now)
}

// onPlatform returns a copy of sub whose evidence goes to the record that all hosts of its hosting
// platform share.
func (sub *Subject) onPlatform() *Subject {
	shared := *sub
	shared.Scope = Scope{Key: sub.PlatformKey()}
	return &shared
}

// shareOrigin changes r so that it counts as a request to the hosting platform of the host of sub,
// and not to the host itself. It turns off control requests and clears the login, because both
// belong to a single host.
func shareOrigin(sub *Subject, r *blocks.Request) {
	r.Origin.Site = sub.PlatformKey()
	r.Origin.NoControls = true
	r.Login = 0
}

// OfPlatform returns the record that all hosts of the hosting platform p share in a namespace, or
// nil. p can be nil.
func (s Sites) OfPlatform(p *platforms.Platform, namespace string) *blocks.Site {
	key := p.KeyIn(namespace)
	if key == "" {
		return nil
	}
	return s.known.Get(blocks.Key{Namespace: namespace, Site: key})
}

// PlatformServed records a normal response for the hosting platform of its host, whose hosts can
// share one rate limit. It is called after RecordServed.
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

// PlatformRejected returns nil unless the rejection r counts against the limit that the host shares
// with the other hosts of its hosting platform. If it does count, the caller must use
// RecordOnPlatform instead of RecordRejection.
func (s *Store) PlatformRejected(sub *Subject, r PlatformResponse, now time.Time) *platforms.Rejection {
	response, concerns := r.describe(sub)
	if !concerns || !blocks.MayBeLimit(r.Summary.Sign) {
		return nil
	}
	return s.Platforms.Rejected(&response, now)
}

// RecordOnPlatform records the rejection r as a rate limit of the host's hosting platform, whatever
// kind of response it was. No control requests are sent for a platform, so nothing could show that
// the rejection is a ban.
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

// BeginPlatformTest records that the try sub tests the exit e, which is paused for all hosts of a
// hosting platform. It reports false if another request has begun that test first.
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
