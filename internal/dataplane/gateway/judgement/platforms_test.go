package judgement_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/internal/platforms"
)

// shops is a crawl of the shops of one platform, which a Site names by a header field.
type shops struct {
	*judgement.Store
	sites *site.Index
}

func newShops() shops {
	spec := &site.Spec{Namespace: "ns", Name: "shops", HostsWithHeader: &site.HeaderMatch{Name: "X-Shop-Id"}}
	return shops{newStore(), site.NewIndex([]*site.Spec{spec})}
}

func (s shops) try(host string) *judgement.Subject {
	try := tryOf(&judgement.Proxy{}, host)
	try.Crawled = s.Breadth.Request(try.Principal, host, start)
	return try
}

func (s shops) response(summary site.Summary) judgement.PlatformResponse {
	head := &message.Head{Fields: []message.Field{{Name: "X-Shop-Id", Value: "1"}}}
	return judgement.PlatformResponse{Fields: platforms.FieldsOf(head), Summary: &summary, Sites: s.sites, Sent: start}
}

func TestPlatform_SharesALimitThatTwoShopsWithPagesShow(t *testing.T) {
	page := site.Summary{Grade: site.Served}
	for name, c := range map[string]struct {
		// Each shop responds to path with first, and then rejects the exit with sign.
		path      string
		first     site.Summary
		sign      site.Sign
		learnsNot bool
		shared    bool
	}{
		"both have served a page":              {path: "/", first: page, sign: tooMany, shared: true},
		"a robots.txt can be another server's": {path: "/robots.txt", first: page, sign: tooMany},
		"so can an error page":                 {path: "/", first: site.Summary{Grade: site.Erred}, sign: tooMany},
		"a challenge is no limit":              {path: "/", first: page, sign: challenge},
		"their Site has turned learning off":   {path: "/", first: page, sign: tooMany, learnsNot: true},
	} {
		s, shared := newShops(), false
		tries := []*judgement.Subject{s.try("a.test"), s.try("b.test")}
		for _, try := range tries {
			try.Site.Spec = &site.Spec{NoLearning: c.learnsNot}
			s.PlatformServed(try, s.response(c.first),
				&blocks.Served{Request: requestOf(try, c.path), Grade: c.first.Grade}, start)
		}

		for _, try := range tries {
			shared = s.PlatformRejected(try, s.response(site.Summary{Sign: c.sign}), start) != nil
		}
		if shared != c.shared {
			t.Errorf("%s: the limit counts for the platform: %t, want %t", name, shared, c.shared)
		}
	}
}

func TestPlatform_DoesNotConcernOtherHostsOrAVendorsIDs(t *testing.T) {
	s := newShops()
	if key := s.try("news.test").PlatformKey(); key != (blocks.Key{}) {
		t.Errorf("a host of no platform has the key %+v", key)
	}

	throughID := s.try("a.test")
	throughID.VendorID = &judgement.VendorID{}
	if s.PlatformRejected(throughID, s.response(site.Summary{Sign: tooMany}), start) != nil {
		t.Error("the rejection of an ID counts for the platform")
	}
}
