package usage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

var midnight = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

const own, vendor = "ns/pool/own", "ns/source/acme"

// rig is an Archive with the content of its store.
type rig struct {
	*Archive
	t      *testing.T
	clock  *clocktesting.FakeClock
	stored map[string][]byte
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, clock: clocktesting.NewFakeClock(midnight), stored: map[string][]byte{}}
	r.start()
	r.load()
	return r
}

func (r *rig) start() { r.Archive = NewArchive(r.clock, logr.Discard()) }

func (r *rig) load() {
	for key, value := range r.stored {
		r.Restore([]store.Entry{{Key: key, Value: value}, {Key: key, Value: value}})
	}
	r.Loaded()
}

func (r *rig) save(all bool) {
	for _, e := range r.Changes(all, r.clock.Now()) {
		if r.stored[e.Key] = e.Value; e.Value == nil {
			delete(r.stored, e.Key)
		}
	}
}

func (r *rig) report(q Query) Report {
	r.t.Helper()
	report, err := r.Report(q)
	if err != nil {
		r.t.Fatal(err)
	}
	return report
}

// want compares the requests and cost of each key.
func (r *rig) want(q Query, want map[string]string) {
	r.t.Helper()
	got := map[string]string{}
	for key, f := range r.report(q).Sums {
		got[key] = fmt.Sprint(f.Connections, " for ", f.Cost())
	}
	if diff := cmp.Diff(want, got); diff != "" {
		r.t.Errorf("%+v: %s", q, diff)
	}
}

func requests(n int64) Figures { return Figures{Connections: n} }

func member(pool string, perHour money.Amount) *fleet.Proxy {
	return &fleet.Proxy{
		Key: types.NamespacedName{Namespace: "ns", Name: "p"}, Pool: pool,
		ProviderID: "id", Endpoint: fleet.Endpoint{Host: "192.0.2.1"},
		Price: money.Price{PerHour: perHour},
	}
}

func TestArchive_KeepsHoursForTwoDaysAndDaysFor35(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for hour := range (40*4 + 1) * 6 {
		if hour%6 == 0 {
			r.Add("a", "shop.example", own, requests(1))
		} else if hour > 38*24 { // Only hours with traffic count towards the two days.
			r.AddProbe(member("own", 0), money.Traffic{Bytes: 1})
		}
		r.clock.Step(time.Hour)
		r.save(false)
	}

	r.clock.Step(30 * time.Minute)
	if len(r.stored) != 3*(34+48) {
		t.Errorf("the store has %d entries", len(r.stored))
	}

	r.start()
	r.load()
	at := func(days int, d time.Duration) time.Time { return midnight.AddDate(0, 0, days).Add(d) }
	now := r.clock.Now()
	for _, c := range []struct {
		reason                 string
		since, until, from, to time.Time
		requests               int64
	}{
		{"everything", time.Time{}, time.Time{}, at(5, 0), now, 35*4 + 1},
		{
			"hours", at(39, 6*time.Hour+time.Minute), at(39, 12*time.Hour+time.Minute),
			at(39, 6*time.Hour), at(39, 13*time.Hour), 2,
		},
		{
			"the end is left out", at(39, 6*time.Hour), at(39, 12*time.Hour),
			at(39, 6*time.Hour), at(39, 12*time.Hour), 1,
		},
		{"days", at(10, 23*time.Hour), at(11, time.Minute), at(10, 0), at(12, 0), 8},
		{"the day that has hours too", at(38, time.Hour), at(38, 2*time.Hour), at(38, 0), at(38, 6*time.Hour), 1},
		{"too old", at(0, 0), at(1, 0), at(5, 0), at(5, 0), 0},
		{"the future", at(50, 0), time.Time{}, now, now, 0},
	} {
		got := r.report(Query{By: BySite, Since: c.since, Until: c.until})
		var n int64
		for _, f := range got.Sums {
			n += f.Connections
		}
		if n != c.requests || !got.Since.Equal(c.from) || !got.Until.Equal(c.to) {
			t.Errorf("%s: %d requests from %v to %v", c.reason, n, got.Since, got.Until)
		}
	}
}

func TestArchive_SharesHourlyPricesExactlyByRequests(t *testing.T) {
	r := newRig(t)
	r.SetFleet([]*fleet.Proxy{member("own", money.Unit/2), member("own", money.Unit/2), member("spare", money.Unit/10)})
	r.Add("a", "news.example", own, requests(1))
	r.Add("a", "shop.example", own, requests(1))
	r.Add("b", "shop.example", own, requests(1))
	r.Add("b", "hard.example", vendor, Figures{Connections: 97, TrafficCost: 5 * money.Unit})
	r.AddProbe(&fleet.Proxy{
		Key: types.NamespacedName{Namespace: "ns"}, Source: "acme", Price: money.Price{PerGB: 4 * money.Unit},
	}, money.Traffic{Bytes: 1e6})

	for range 7 {
		r.clock.Step(time.Hour / 7)
		r.save(false)
	}

	r.clock.SetTime(midnight.Add(3 * time.Hour))
	r.want(Query{By: BySite}, map[string]string{
		"news.example": "1 for 0.333333333", "shop.example": "2 for 0.666666667",
		"hard.example": "97 for 5", Idle: "0 for 2.3", Probes: "0 for 0.004",
	})

	r.want(Query{By: ByGroup}, map[string]string{own: "3 for 3", "ns/pool/spare": "0 for 0.3", vendor: "97 for 5.004"})
	r.want(Query{By: ByPrincipal}, map[string]string{
		"a": "2 for 0.666666666", "b": "98 for 5.333333334", Idle: "0 for 2.3", Probes: "0 for 0.004",
	})
	r.want(Query{By: ByGroup, Principal: "a"}, map[string]string{own: "2 for 0.666666666"})
}

func TestArchive_HourlyPricesCountWhileThereIsAnInstance(t *testing.T) {
	r := newRig(t)
	without := func(pool, id, reason string) *fleet.Proxy {
		p := member(pool, money.Unit)
		p.Endpoint, p.ProviderID, p.Missing = fleet.Endpoint{}, id, reason
		return p
	}

	external := member("external", money.Unit)
	external.ProviderID = ""
	r.SetFleet([]*fleet.Proxy{
		external, without("booting", "id", v1alpha1.ReasonProvisioning),
		without("draining", "id", v1alpha1.ReasonDraining),
		without("queued", "", v1alpha1.ReasonProvisioning), without("failed", "id", v1alpha1.ReasonQuotaExceeded),
	})

	r.clock.Step(90 * time.Minute)
	r.SetFleet(nil)
	r.clock.Step(day)
	r.want(Query{By: ByGroup}, map[string]string{
		"ns/pool/external": "0 for 1.5", "ns/pool/booting": "0 for 1.5", "ns/pool/draining": "0 for 1.5",
	})
}

func TestArchive_ARestartAddsToTheStoredTotalsAndChargesTheOutage(t *testing.T) {
	proxies := []*fleet.Proxy{member("own", money.Unit)}
	for _, c := range []struct {
		outage, loading time.Duration
		fleetFirst      bool
		want            string
	}{
		{15 * time.Minute, 0, false, "3 for 0.5"},
		{15 * time.Minute, time.Hour, true, "3 for 1.5"},
		{5 * day, 0, true, "3 for 120.25"},
	} {
		r := newRig(t)
		r.SetFleet(proxies)
		r.Add("a", "shop.example", own, requests(1))
		r.clock.Step(15 * time.Minute)
		r.save(false)
		r.clock.Step(c.outage)
		r.start()
		r.Add("a", "shop.example", own, requests(2))
		if c.fleetFirst {
			r.SetFleet(proxies)
		}

		r.clock.Step(c.loading)
		if _, err := r.Report(Query{By: BySite}); !errors.Is(err, ErrNotLoaded) {
			t.Errorf("before the load, a report returns %v", err)
		}

		r.load()
		r.save(false)
		r.SetFleet(proxies)
		for range 2 {
			r.want(Query{By: ByGroup}, map[string]string{own: c.want})
			r.save(false)
			r.start()
			r.load()
			r.SetFleet(proxies)
		}
	}
}

func TestArchive_ARewriteCountsNothingTwiceInAStoreThatWentBack(t *testing.T) {
	r := newRig(t)
	r.Add("a", "shop.example", own, requests(1))
	r.save(false)
	for range 3 * 24 {
		r.clock.Step(time.Hour)
		r.AddProbe(member("own", 0), money.Traffic{Bytes: 1})
	}
	r.Changes(false, r.clock.Now()) // the store loses the batch that moves the hour into its day
	r.save(true)
	r.start()
	r.load()
	r.want(Query{By: BySite, Principal: "a"}, map[string]string{"shop.example": "1 for 0"})
}

func TestArchive_BadInputCostsOnlyItself(t *testing.T) {
	r := newRig(t)
	r.Add("a", "shop.example", own, requests(1))
	r.Add("a", "shop.example", own, requests(-5))
	for _, site := range []string{"", "\xff", strings.Repeat("x", maxName+1)} {
		r.Add("a", site, own, requests(1))
	}
	r.save(false)
	r.stored[period{BySite, midnight.Unix() - 3600, time.Hour}.key()] = []byte{blockVersion + 1}
	r.stored["usage/site/7/0"] = r.stored[period{BySite, midnight.Unix(), time.Hour}.key()]
	r.stored[chargedKey] = []byte{blockVersion}
	r.start()
	r.load()
	r.clock.Step(-2 * time.Hour)
	r.Add("a", "shop.example", own, requests(1))
	r.clock.Step(2 * time.Hour)
	r.want(Query{By: BySite}, map[string]string{"shop.example": "2 for 0", gatewayapi.Other: "3 for 0"})
}

func TestArchive_ABroadCrawlHidesNeitherItsLargestSitesNorAnotherPrincipal(t *testing.T) {
	t.Parallel()
	const broad = 3 * fullWeight
	r := newRig(t)
	r.SetFleet([]*fleet.Proxy{member("own", money.Unit)})
	for i := range 100 {
		r.Add("narrow", fmt.Sprint("narrow", i), own, requests(1))
	}

	r.Add("broad", "costly.example", vendor, Figures{TrafficCost: money.Unit})
	for i := range broad {
		r.Add("broad", fmt.Sprint("once", i), own, requests(5))
		// The busy site begins when the table is full, and gains less between two trims than any
		// other site has.
		if i >= fullWeight && i%1000 == 0 {
			r.Add("broad", "steady.example", own, requests(1))
		}
	}

	r.clock.Step(time.Hour)
	r.SetFleet(nil)
	r.clock.Step(3 * day)
	got := r.report(Query{By: BySite}).Sums
	var total Figures
	for _, f := range got {
		total.Add(f)
	}

	if len(got) > fullWeight+1 || total.Connections != 100+5*broad+32 || total.Cost() != 2*money.Unit {
		t.Errorf("%d sites have %+v", len(got), total)
	}
	if f := got["steady.example"]; f == nil || f.Connections != 32 ||
		f.HourlyCost == 0 || got["costly.example"] == nil {
		t.Errorf("the steady site has %+v, and the costly one %+v", f, got["costly.example"])
	}
	if narrow := r.report(Query{By: BySite, Principal: "narrow"}).Sums; len(narrow) != 100 ||
		narrow[gatewayapi.Other] != nil {
		t.Errorf("the other principal has %d sites", len(narrow))
	}
}

func TestArchive_TooManyPairsOfSiteAndGroupLoseNoCost(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	var proxies []*fleet.Proxy
	for i := range 200 {
		proxies = append(proxies, member(fmt.Sprint(i), money.Unit))
	}
	r.SetFleet(proxies)
	r.clock.Step(time.Minute)
	r.SetFleet(proxies)
	for i := range maxShares {
		r.Add("a", fmt.Sprint("site", i/200), GroupOf(proxies[i%200]), requests(1))
	}

	r.clock.Step(59 * time.Minute)
	r.want(Query{By: ByPrincipal}, map[string]string{"a": fmt.Sprint(maxShares, " for 200")})
	if other := r.report(Query{By: BySite}).Sums[gatewayapi.Other]; other == nil || other.HourlyCost == 0 {
		t.Errorf("(other) has %+v", other)
	}
}

func TestArchive_ABusySiteGetsItsHourlyCostAfterABroadCrawl(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.SetFleet([]*fleet.Proxy{member("own", money.Unit)})
	for i := range maxShares / 2 {
		r.Add("a", fmt.Sprint("site", i), vendor, requests(1))
	}
	r.Add("a", "busy.example", own, requests(1000))
	r.clock.Step(time.Hour)
	if busy := r.report(Query{By: BySite}).Sums["busy.example"]; busy == nil || busy.HourlyCost != money.Unit {
		t.Errorf("the busy site has %+v", busy)
	}
}

func TestProbes_CostTheirBytesAndTheirRequests(t *testing.T) {
	r := newRig(t)
	r.AddProbe(&fleet.Proxy{Price: money.Price{PerGB: 4 * money.Unit, PerRequest: money.Unit / 10}},
		money.Traffic{Bytes: 1e6, Requests: 3})
	if got := r.report(Query{By: BySite}).Sums[Probes].TrafficCost.String(); got != "0.304" {
		t.Errorf("the probes have cost %s", got)
	}
}
