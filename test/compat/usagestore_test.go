package compat

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

const (
	// usageSpan is the time that a sample covers. It is so long that the sample's first hour is
	// stored as part of a day.
	usageSpan = 72 * time.Hour
	// hourlyPrice gives each second a cost that needs no rounding.
	hourlyPrice = 36 * money.Unit
)

// usageStore is an operator's core with a loaded usage store. The recorded samples depend on what
// its methods write, so only add to them.
type usageStore struct {
	*operator.Core
	t              *testing.T
	clock          *clocktesting.FakeClock
	daily, monthly *budget.Spec
	// perRequest is the Budget that also counts the price of requests whose responses are pending,
	// although the vendor might not bill them.
	perRequest *budget.Spec
	// older is the monthly Budget that also has spending in the month before the sample begins.
	older *budget.Spec
	stop  func()
}

// openUsageStore takes url as the value of --lease-store, so that the operator must also find the
// usage store where the release has put it.
func openUsageStore(t *testing.T, url string, now time.Time) *usageStore {
	s := &usageStore{
		t: t, clock: clocktesting.NewFakeClock(now),
		daily:      &budget.Spec{ID: "uid-daily", Period: budget.Day, Measure: budget.Cost, Limit: int64(20 * money.Unit)},
		monthly:    &budget.Spec{ID: "uid-monthly", Period: budget.Month, Measure: budget.Bytes, Limit: 50_000},
		perRequest: &budget.Spec{ID: "uid-per-request", Period: budget.Day, Measure: budget.Cost, Limit: int64(20 * money.Unit)},
		older:      &budget.Spec{ID: "uid-older", Period: budget.Month, Measure: budget.Bytes, Limit: 50_000},
	}

	options, err := operator.ParseFlags("--lease-store=" + url)
	must(t, err)
	c := fake.NewFakeClient()
	s.Core, err = operator.NewCore(options, operator.Environment{
		Client: c, Live: c, CloudInit: c, Auth: c, Store: fleet.NewStore(), Providers: backends{}, Clock: s.clock, Events: &events.FakeRecorder{},
		Owner: provider.Owner{Installation: "sample", Cluster: "sample"},
	})
	must(t, err)

	s.Budgets.SetBudgets([]*budget.Spec{s.daily, s.monthly, s.perRequest, s.older})
	s.stop = background(t, s.Keeper.Start)

	eventually.True(t, "the usage store being loaded", func() bool {
		_, known := s.Budgets.Status(s.daily, now)
		_, err := s.Archive.Report(usage.Query{By: usage.BySite})
		return known && err == nil
	})
	return s
}

// figures returns usage in which each column is a different multiple of n.
func figures(n int64) usage.Figures {
	return usage.Figures{
		Connections: 100 * n, BytesUp: 2000 * n, BytesDown: 30_000 * n, Failures: 4 * n, Bans: 5 * n, Refused: 11 * n,
		Results:       usage.Results{OK: 60 * n, Banned: 7 * n, RateLimited: 8 * n, Tries: 90 * n, BlockedTries: 20 * n},
		LatencyMillis: 1100 * n, TrafficCost: money.Amount(n) * money.Unit / 8,
		Cache: gatewayapi.CacheUse{
			Hits: 13 * n, SavedBytes: 14_000 * n, SavedCost: money.Amount(n) * money.Unit / 4,
			AvoidableBytes: 15_000 * n, AvoidableCost: money.Amount(n) * money.Unit / 2,
		},
	}
}

// spend returns n kilobytes at a cost of n.
func spend(n int64) budget.Spend {
	return budget.Spend{Bytes: 1000 * n, Cost: money.Amount(n) * money.Unit}
}

// settle reports the running total of a gateway for both Budgets, and returns its allowance for the
// monthly one.
func (s *usageStore) settle(gateway, place string, total budget.Spend) budget.Allowance {
	reported := []budget.Spending{{Budget: s.daily.ID, Total: total, Place: place}, {Budget: s.monthly.ID, Total: total, Place: place}}
	return s.Budgets.Settle(gateway, reported, false, s.clock.Now())[s.monthly.ID]
}

// settlePending reports a fixed total for the Budget perRequest, and the price of the requests
// whose responses are still pending.
func (s *usageStore) settlePending(price money.Amount) {
	reported := []budget.Spending{{Budget: s.perRequest.ID, Total: spend(1), Pending: price}}
	s.Budgets.Settle("gateway", reported, false, s.clock.Now())
}

// rent sets the fleet to a single proxy with an hourly price.
func (s *usageStore) rent() {
	p := &fleet.Proxy{Key: named("rented"), Mode: v1alpha1.ModeExternal, Endpoint: fleet.Endpoint{Host: "rented.test"}}
	p.Price.PerHour = hourlyPrice
	s.Archive.SetFleet([]*fleet.Proxy{p})
}

func monthBeforeSample() time.Time { return sampleTime().AddDate(0, -1, 0) }

func fillUsageStore(t *testing.T, url string) {
	s := openUsageStore(t, url, sampleTime())
	defer s.stop()
	s.rent()
	s.Archive.Add("shop-crawler", site, "crawl/pool/own", figures(1))
	s.settle("earlier", "", spend(2))
	s.Budgets.Settle("earlier", []budget.Spending{{Budget: s.older.ID, Total: spend(4)}}, false, monthBeforeSample())
	s.Budgets.Status(s.older, sampleTime()) // This makes the account leave that month.

	s.clock.Step(usageSpan)
	s.Archive.Add("news-crawler", "news.example", "crawl/source/acme", figures(3))
	s.settle("gateway", "place", spend(3))
	s.settlePending(2 * money.Unit)
	rememberSample(s.Memory, s.clock.Now())
}

// keepForACentury rewrites the entries of a file with a TTL of a century, because the file store
// expires them by the real clock.
func keepForACentury(t *testing.T, path string) {
	s := file.New(path)
	var batch store.Batch
	_, err := s.Load(t.Context(), func(entries []store.Entry) {
		for _, e := range entries {
			batch.Entries = append(batch.Entries, store.Entry{Key: e.Key, Value: slices.Clone(e.Value), TTL: century})
		}
	})
	must(t, err)
	must(t, errors.Join(s.Write(t.Context(), batch), s.Close()))
}

func TestUsageStores_WriteSamples(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}

	fillUsageStore(t, "file://"+filepath.Join(*samples, "leases.db"))
	keepForACentury(t, filepath.Join(*samples, "leases.db.usage"))

	server := valkeytest.New(t, "")
	fillUsageStore(t, "valkey://"+server.Address)
	writeSample(t, "usage-valkey.json", dump(t, server))
}

// usageURL returns the value of --lease-store for a copy of the release's file of usage.
func (r release) usageURL(t *testing.T) string {
	return "file://" + strings.TrimSuffix(r.copyOf(t, "leases.db.usage"), ".usage")
}

func TestUsageFile_OpensWhole(t *testing.T) {
	eachRelease(t, "leases.db.usage", func(t *testing.T, r release) {
		checkUsageStore(t, r, r.usageURL(t))
	})
}

func TestUsageInValkey_OpensWhole(t *testing.T) {
	eachRelease(t, "usage-valkey.json", func(t *testing.T, r release) {
		checkUsageStore(t, r, "valkey://"+decode[valkeyDump](t, r.file("usage-valkey.json")).serve(t).Address)
	})
}

// checkUsageStore checks that the store has all the state that fillUsageStore has created. It opens
// the store at a time when the gateway already counts as silent.
func checkUsageStore(t *testing.T, r release, url string) {
	s := openUsageStore(t, url, sampleTime().Add(usageSpan+10*time.Second))
	s.checkSpending("after the load")
	s.checkGateway()
	s.checkPendingPrice(r)
	s.checkUsage(r)
	s.checkEarlierDay(r)
	s.checkEarlierMonth(r)
	s.checkMemory(r)
}

func (s *usageStore) checkMemory(r release) {
	withoutMemory := []string{"d928ec2", "3900f45b", "dc8f7f57", "f1c54f7e", "b67b3b75", "dccc6e0e", "b0f6d168"}
	if slices.Contains(withoutMemory, filepath.Base(string(r))) {
		return
	}

	s.Memory.Expire(s.clock.Now()) // This drops an entry whose time was not read.
	if diff := cmp.Diff([]gatewayapi.SiteMemory{sampleMemory}, s.Memory.ForGateways().Sites); diff != "" {
		s.t.Errorf("the memory (-want +got):\n%s", diff)
	}
}

// checkEarlierMonth is like checkEarlierDay for the month before the sample.
func (s *usageStore) checkEarlierMonth(r release) {
	withoutEarlierMonths := []string{"d928ec2", "3900f45b", "dc8f7f57", "f1c54f7e", "b67b3b75"}
	if slices.Contains(withoutEarlierMonths, filepath.Base(string(r))) {
		return
	}

	s.Budgets.Status(s.older, sampleTime().AddDate(0, 2, 0))
	if got, _ := s.Budgets.Status(s.older, monthBeforeSample()); got.Spent != spend(4) {
		s.t.Errorf("in the month before the sample, the Budget has spent %+v, want %+v", got.Spent, spend(4))
	}
}

// checkEarlierDay checks that the spending of the sample's first day is still known. It asks for a
// later day without spending first, and then goes back to the first day.
func (s *usageStore) checkEarlierDay(r release) {
	// These releases stored only the current day.
	if slices.Contains([]string{"d928ec2", "3900f45b"}, filepath.Base(string(r))) {
		return
	}
	s.Budgets.Status(s.daily, sampleTime().Add(2*usageSpan))
	if got, _ := s.Budgets.Status(s.daily, sampleTime()); got.Spent != spend(2) {
		s.t.Errorf("on the first day, the daily Budget has spent %+v, want %+v", got.Spent, spend(2))
	}
}

func (s *usageStore) checkSpending(when string) {
	for spec, want := range map[*budget.Spec]budget.Spend{s.daily: spend(3), s.monthly: spend(5)} {
		if got, _ := s.Budgets.Status(spec, s.clock.Now()); got.Spent != want {
			s.t.Errorf("%s, the Budget %s has spent %+v, want %+v", when, spec.ID, got.Spent, want)
		}
	}
}

func (s *usageStore) checkGateway() {
	if got := s.settle("other", "", budget.Spend{}); !got.Withheld {
		s.t.Errorf("the reserve of the silent gateway is not withheld from another: %+v", got)
	}
	if got := s.settle("successor", "place", budget.Spend{}); got.Withheld {
		s.t.Errorf("the reserve of the silent gateway is withheld from its successor: %+v", got)
	}
	s.settle("gateway", "", spend(3))
	s.checkSpending("after the gateway has repeated its report")
}

// checkPendingPrice checks that a pending price counts as spent, and that the gateway's next report
// can still take it back.
func (s *usageStore) checkPendingPrice(r release) {
	withoutPendingPrices := []string{"d928ec2", "3900f45b", "dc8f7f57", "f1c54f7e"}
	if slices.Contains(withoutPendingPrices, filepath.Base(string(r))) {
		return
	}

	if got, _ := s.Budgets.Status(s.perRequest, s.clock.Now()); got.Spent.Cost != 3*money.Unit {
		s.t.Errorf("with the pending price, the Budget has spent %+v, want a cost of 3", got.Spent)
	}

	s.settlePending(0)
	if got, _ := s.Budgets.Status(s.perRequest, s.clock.Now()); got.Spent != spend(1) {
		s.t.Errorf("without the pending price, the Budget has spent %+v, want %+v", got.Spent, spend(1))
	}
}

func (s *usageStore) checkUsage(r release) {
	// The new leader charges the hour since the release stopped.
	s.clock.SetTime(sampleTime().Add(usageSpan + time.Hour))
	s.rent()
	first, last := figures(1), figures(3)
	if filepath.Base(string(r)) == "d928ec2" { // That release did not count refusals.
		first.Refused = 0
		last.Refused = 0
	}
	// These releases had no cache.
	if slices.Contains([]string{"d928ec2", "3900f45b", "dc8f7f57"}, filepath.Base(string(r))) {
		first.Cache = gatewayapi.CacheUse{}
		last.Cache = gatewayapi.CacheUse{}
	}

	hours := func(n money.Amount) *usage.Figures { return &usage.Figures{HourlyCost: n * hourlyPrice} }
	lastHour := sampleTime().Add(usageSpan).Truncate(time.Hour)
	for query, want := range map[usage.Query]map[string]*usage.Figures{
		{By: usage.BySite}:      {site: &first, "news.example": &last, "(idle)": hours(73)},
		{By: usage.ByGroup}:     {"crawl/pool/own": &first, "crawl/source/acme": &last, "crawl/proxy/rented": hours(73)},
		{By: usage.ByPrincipal}: {"shop-crawler": &first, "news-crawler": &last, "(idle)": hours(73)},

		{By: usage.BySite, Principal: "shop-crawler", Until: sampleTime()}:  {site: &first},
		{By: usage.BySite, Since: lastHour, Until: lastHour.Add(time.Hour)}: {"news.example": &last, "(idle)": hours(1)},
	} {
		got, err := s.Archive.Report(query)
		must(s.t, err)
		if diff := cmp.Diff(want, got.Sums); diff != "" {
			s.t.Errorf("the usage for %+v (-want +got):\n%s", query, diff)
		}
	}
}
