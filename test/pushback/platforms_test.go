package pushback_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

var shopifysField = message.Field{Name: "powered-by", Value: "Shopify"}

const shops = 60

// orders are the ways in which a crawler can go through the URLs of the shops.
var orders = map[string]func(page, pages int) (shop int){
	"shop by shop": func(page, pages int) int { return page * shops / pages },
	"in turn":      func(page, _ int) int { return page % shops },
}

// newPlatform returns a crawl of the shops of one platform. Only their pages have the header field,
// and their rejections do not.
func newPlatform(seed int, field message.Field, order func(page, pages int) int) *setup {
	s := newSetup(seed)
	s.listed = true
	s.pages = 4 * shops
	s.clients = 16
	s.url = func(page int) (string, string) {
		return fmt.Sprintf("shop-%d.test", order(page, s.pages)), fmt.Sprint("/page/", page)
	}
	s.pageFields = func(v *visit) []message.Field {
		if strings.HasPrefix(v.host, "shop-") {
			return []message.Field{field}
		}
		return nil
	}
	return s
}

// blockFor rejects an address for the time block once it has had that many pages within the same time.
func blockFor(pages int, block time.Duration, r *rejection) model {
	over, until := window(pages, block, false, r), map[string]time.Time{}
	return func(v *visit) *rejection {
		if v.now.Before(until[v.address]) {
			return r
		}
		if over(v) != nil {
			until[v.address] = v.now.Add(block)
			return r
		}
		return nil
	}
}

func TestPlatforms_AsManyPagesArriveAsFromOneHostWithThatLimit(t *testing.T) {
	blockWith := func(r *rejection) func() model { return func() model { return blockFor(30, 30*time.Second, r) } }
	bucketOf := func(code int) func() model { return func() model { return bucket(2, 10, status(code)) } }
	for name, c := range map[string]struct {
		limit            func() model
		order            string
		members, clients int
	}{
		"a block with 430":              {blockWith(status(430)), "shop by shop", 4, 16},
		"a block with 430, in turn":     {blockWith(status(430)), "in turn", 4, 16},
		"a block with 429":              {blockWith(status(429)), "shop by shop", 2, 1},
		"a block with an end":           {blockWith(status(429).with("Retry-After", "30")), "shop by shop", 4, 16},
		"a bucket with 429":             {bucketOf(429), "in turn", 1, 8},
		"a bucket with 430":             {bucketOf(430), "in turn", 4, 16},
		"a bucket with 430, one by one": {bucketOf(430), "shop by shop", 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			crawl := func(order func(page, pages int) int) *result {
				s := newPlatform(0, shopifysField, order)
				s.members = c.members
				s.clients = c.clients
				s.model = c.limit()
				return crawlWithGateway(t, *s)
			}
			many, one := crawl(orders[c.order]), crawl(func(int, int) int { return 0 })

			t.Logf("%v; one host: %v", many, one)
			if many.delivered < many.pages*98/100 || many.took > 2*one.took+time.Minute {
				t.Errorf("%v %v; one host: %v", many, many.failures, one)
			}
			if limits := slices.DeleteFunc(many.findings, func(f string) bool { return f != "limits" }); len(limits) != 1 {
				t.Errorf("%d findings say that something limits, want one for the platform", len(limits))
			}
		})
	}
}

func TestPlatforms_OneHostThatForgesTheFieldPausesNoOther(t *testing.T) {
	for name, r := range map[string]*rejection{
		"429 for an hour": status(429).with("Retry-After", "3600"), "430": status(430), "429 with the field": status(429).with(shopifysField.Name, shopifysField.Value),
	} {
		t.Run(name, func(t *testing.T) {
			s := newPlatform(0, shopifysField, orders["in turn"])
			shop := s.url
			s.url = func(page int) (string, string) {
				if page%2 == 0 {
					return "shop-forger.test", fmt.Sprint("/page/", page)
				}
				return shop(page)
			}
			s.model = when(func(v *visit) bool { return v.host == "shop-forger.test" && v.page() > 20 }, r)

			if lost, took := besideEachOther(t, s, time.Second, 300, func(*world) {}); lost > 0 || took > 3*time.Second {
				t.Errorf("the other shops have lost %d pages, and have taken %v", lost, took)
			}
		})
	}
}

func TestPlatforms_HopelessHostsAmongTheShopsStayCheap(t *testing.T) {
	for name, r := range map[string]*rejection{"403": status(403), "429": status(429), "429 with an end": status(429).with("Retry-After", "60"), "430": status(430)} {
		t.Run(name, func(t *testing.T) {
			s := newPlatform(0, shopifysField, orders["shop by shop"])
			s.members = 10
			s.model = when(func(v *visit) bool { return strings.HasSuffix(v.host, "7.test") }, r)

			got := crawlWithGateway(t, *s)
			const hopeless = 4 * shops / 10
			if err := (bounds{lost: hopeless, rejected: hopeless * 8}).check(got); err != nil || got.slowest > 10*time.Second {
				t.Errorf("%v: %v; the slowest URL took %v", got, err, got.slowest)
			}
			if !slices.Equal(got.findings, []string{"never_served"}) {
				t.Errorf("the findings are %v", got.findings)
			}
		})
	}
}

// While the platform rejects most requests, a hopeless host looks like one of its shops, so its
// requests are paced with those of the platform.
func TestPlatforms_AHopelessHostIsAskedRarelyWhileThePlatformIsAtItsLimit(t *testing.T) {
	const hopelessEvery, mostInTenSeconds = 20, 8
	s := newPlatform(0, shopifysField, func(page, _ int) int { return page })
	s.members = 10
	s.clients = 32
	s.pages = 25 * hopelessEvery
	s.otherHostEvery = 9

	limit, first, early := window(20, 10*time.Second, false, status(429)), map[string]time.Time{}, map[string]int{}
	s.model = func(v *visit) *rejection {
		var shop int
		if _, err := fmt.Sscanf(v.host, "shop-%d", &shop); err != nil {
			return nil
		}
		if shop%hopelessEvery != 0 {
			return limit(v)
		}
		first[v.host] = cmp.Or(first[v.host], v.now)
		if v.now.Sub(first[v.host]) < 10*time.Second {
			early[v.host]++
		}
		return status(429)
	}

	got := crawlWithGateway(t, *s)
	most := slices.Max(slices.Collect(maps.Values(early)))
	t.Logf("%v; one host has got %d requests in ten seconds", got, most)
	if wanted := s.pages - len(first); most > mostInTenSeconds || got.delivered < wanted*98/100 {
		t.Errorf("want at most %d requests, and 98%% of %d pages", mostInTenSeconds, wanted)
	}
}

func TestPlatforms_AHopelessHostWithManyURLsDoesNotHoldEveryClient(t *testing.T) {
	const hosts = 30
	crawl := func(hopeless string) *result {
		s := newPlatform(0, shopifysField, func(page, _ int) int { return page % hosts })
		s.members = 3
		s.clients = 6
		s.pages = 10 * hosts
		limit := bucket(2, 4, status(429))
		s.model = func(v *visit) *rejection {
			if v.host == hopeless {
				return status(429)
			}
			return limit(v)
		}
		return crawlWithGateway(t, *s)
	}

	got, without := crawl("shop-13.test"), crawl("")
	t.Logf("%v; without that host: %v", got, without)
	if got.delivered < (got.pages-10)*98/100 || got.took > 2*without.took {
		t.Error("the host has cost the other shops their pages or their time")
	}
}

func TestPlatforms_AnotherFieldIsSuggestedAndWorksInASite(t *testing.T) {
	for name, order := range orders {
		t.Run(name, func(t *testing.T) {
			newCrawl := func() *setup {
				s := newPlatform(0, message.Field{Name: "X-Platform", Value: "Acme Shops"}, order)
				s.model = blockFor(30, 30*time.Second, status(429))
				return s
			}

			var suggested string
			inBubble(t, func(t *testing.T) {
				w := newWorld(t, *newCrawl())
				defer w.stop()
				w.crawl()
				suggested = w.suggestedHeader()
			})

			field, text, _ := strings.Cut(suggested, ":")
			s := newCrawl()
			s.site = &site.Spec{Namespace: "ns", Name: "acme", HostsWithHeader: &site.HeaderMatch{Name: field, Contains: text}}
			if got := crawlWithGateway(t, *s); suggested != "x-platform:acme shops" || got.delivered < s.pages*98/100 {
				t.Errorf("with the suggested field %q: %v", suggested, got)
			}
		})
	}
}

func (w *world) suggestedHeader() string {
	status, err := w.client.SiteStatus(w.Context())
	w.must(err)
	for _, f := range status.Findings {
		if f.Conclusion == "shared_limit" {
			return f.Header
		}
	}
	return ""
}
