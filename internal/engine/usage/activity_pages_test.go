package usage

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// shopTraffic returns traffic of the principal a for shop.example.
func shopTraffic(proxy string, pages, bans int64) *Traffic {
	totals := Totals{Connections: pages, Bans: bans, Results: Results{OK: pages}}
	return &Traffic{
		Principal: "a", Host: "shop.example", Proxy: proxy, Totals: totals,
	}
}

func TestPages_CountsEachBannedExitsOwnPages(t *testing.T) {
	type entry struct {
		after       time.Duration
		proxy       string
		pages, bans int64
	}

	for name, c := range map[string]struct {
		entries []entry
		want    int64
	}{
		"beside exits that work":       {[]entry{{0, "x", 20, 0}, {0, "y", 217, 0}, {0, "x", 0, 1}}, 20},
		"with pages before the window": {[]entry{{0, "x", 19, 0}, {5 * time.Minute, "x", 1, 0}, {0, "x", 0, 1}}, 20},
		"with pages reported late":     {[]entry{{0, "x", 5, 0}, {0, "x", 0, 1}, {time.Second, "x", 15, 0}}, 20},
		"used again after its ban": {
			[]entry{{0, "x", 20, 1}, {time.Minute, "x", 20, 0}, {0, "x", 0, 1}, {time.Minute, "x", 7, 0}},
			20,
		},
		"beside bans without pages": {
			[]entry{{0, "x", 20, 1}, {0, "y", 0, 1}, {0, "z", 0, 1}, {time.Minute, "x", 0, 1}},
			20,
		},
		"beside outliers":    {[]entry{{0, "x", 237, 1}, {0, "y", 1, 1}, {0, "z", 20, 1}}, 20},
		"without a ban":      {[]entry{{0, "x", 20, 0}}, 0},
		"long after the ban": {[]entry{{0, "x", 20, 1}, {2 * time.Hour, "y", 1, 0}}, 0},
	} {
		clock := clocktesting.NewFakeClock(time.Unix(1e9, 0))
		a := NewActivity(clock)
		for _, e := range c.entries {
			clock.Step(e.after)
			a.Add(shopTraffic(e.proxy, e.pages, e.bans))
		}

		if got := a.Pages("a", "shop.example").PerBan; got != c.want {
			t.Errorf("%s: got %d pages per ban, want %d", name, got, c.want)
		}
	}
}

func TestPages_ForgetDeletedProxiesButNotTheirBans(t *testing.T) {
	clock := clocktesting.NewFakeClock(time.Unix(1e9, 0))
	a := NewActivity(clock)
	a.Fleet = fleet.NewStore()
	lasting := types.NamespacedName{Namespace: "ns", Name: "lasting"}
	a.Fleet.Apply(&fleet.Proxy{Key: lasting, UID: "lasting"})

	for i := range 100 {
		member := types.NamespacedName{Namespace: "ns", Name: fmt.Sprint("member-", i)}
		a.Fleet.Apply(&fleet.Proxy{Key: member, UID: member.Name})
		a.Add(shopTraffic(member.String(), 20, 1))
		a.Fleet.Remove(member, member.Name)
		clock.Step(activityStep)
		a.Add(shopTraffic(lasting.String(), 1, 0))
	}

	// A proxy has one record for the principal, and one for all principals.
	if records, proxies := a.pages.exits.Len(), len(a.pages.keysOf); records != 2 || proxies != 1 {
		t.Errorf("%d records of %d proxies are left, want 2 of 1", records, proxies)
	}
	if got := a.Pages("a", "shop.example").PerBan; got != 20 {
		t.Errorf("got %d pages per ban, want 20", got)
	}
	if got := a.pages.currentExit(pageKey{"a", "shop.example", lasting.String()}, clock.Now()).pages; got != 100 {
		t.Errorf("the remaining proxy has %d pages, want 100", got)
	}
}

func TestPages_AreRememberedForTheirPrincipalWithinBounds(t *testing.T) {
	start := time.Unix(1e9, 0)
	clock := clocktesting.NewFakeClock(start)
	a := NewActivity(clock)
	vendor := shopTraffic("vendor", 20, 1)
	vendor.Through = &fleet.Proxy{Rotating: &rotating.Spec{}}
	a.Add(vendor)
	clock.Step(time.Hour)

	for i := range maxExitRecords {
		other := shopTraffic("x", 1, 0)
		other.Host = fmt.Sprintf("%d.example", i)
		a.Add(other)
		a.Add(shopTraffic(fmt.Sprint(i%100), 0, 1))
	}

	served := SitePages{Last: start, Through: GroupUse{Group: gatewayapi.Other, Rotating: true, Requests: 20}}
	for principal, want := range map[string]SitePages{"a": served, "": served, "b": {}} {
		if got := a.Pages(principal, "shop.example"); got != want {
			t.Errorf("%q: got %+v, want %+v", principal, got, want)
		}
	}

	bans := len(recordIn[siteRecord](a.pages.sites, pageKey{host: "shop.example"}).banned)
	if sites, exits := a.pages.sites.Len(), a.pages.exits.Len(); sites > maxSiteRecords ||
		exits > maxExitRecords || bans > maxBansKept {
		t.Errorf("%d sites, %d exits and %d bans of one site are remembered", sites, exits, bans)
	}

	indexed := 0
	for _, keys := range a.pages.keysOf {
		indexed += len(keys)
	}

	if exits := a.pages.exits.Len(); indexed != exits {
		t.Errorf("the index has %d keys for %d exits", indexed, exits)
	}

	clock.Step(pageMemory)
	if got := a.Pages("a", "shop.example"); got != (SitePages{}) {
		t.Errorf("after a day: %+v", got)
	}
}
