package exits

import (
	"crypto/sha256"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
)

// eligibility is a request and the proxy "ns/a", which a case can change before the proxy is looked at.
type eligibility struct {
	update gatewayapi.Update
	query  Query
	need   Need
	// earlier is a try of the same request through the proxy.
	earlier *Try
}

func (e *eligibility) proxy() *gatewayapi.Proxy { return &e.update.Proxies[0] }

func (e *eligibility) failedUntil(until Lapse) {
	e.need.Exclusions.Failed = []Failure{{Try: e.earlier, Until: until}}
}

func (e *eligibility) serves(exit string) {
	request := blocks.Request{Exit: blocks.Exit{ID: exit}, Sent: time.Now()}
	e.earlier.m.evidence.RecordServed(&e.earlier.subject,
		&blocks.Served{Request: request, Grade: site.Served}, time.Now())
}

func (e *eligibility) pausesExit() {
	request := blocks.Request{Exit: blocks.Exit{ID: "a"}, Sent: time.Now(), BestEffort: true}
	limit := blocks.Rejection{
		Request: request, Sign: site.Sign{Outcome: site.Limited, HasRetryAfter: true}, RetryAfter: time.Hour,
	}
	e.earlier.m.evidence.RecordRejection(&e.earlier.subject, limit, time.Now())
}

func (e *eligibility) coolsDown(target string) {
	e.update.Cooldowns = []gatewayapi.Cooldown{{Owner: "a", Target: target, Left: 3_600_000}}
}

// obstacleFor returns what keeps the changed request from the changed proxy, for one use.
func obstacleFor(t *testing.T, use obstacle, change func(*eligibility)) obstacle {
	m := New(Options{
		Transport: transport.New(transport.Options{}), Pacing: pacing.New(pacing.Options{}),
		Budgets: accounting.NewBudgets(""), Sites: &site.Holder{},
		Clock: clock.RealClock{}, MayRefetch: ownership.NewHistory().MayRefetch,
	})
	password := sha256.Sum256(nil)
	e := eligibility{
		query: Query{Client: &Client{Password: password}, Host: "shop.test", Page: Page{Address: "shop.test:443"}},
	}
	e.update.Settings = &gatewayapi.Settings{Logins: []gatewayapi.Login{{Digest: password}}}
	e.update.Proxies = []gatewayapi.Proxy{{Name: "ns/a", Namespace: "ns", ID: "a", Available: true, Serving: true}}
	m.Apply(&e.update, true)
	var search Search
	search.Begin(m, e.query)
	e.earlier, _ = search.Acquire(t.Context(), &Need{})
	e.earlier.End(Conclusion{})

	change(&e)
	m.Apply(&e.update, false)
	search.Begin(m, e.query)
	search.chooser.setNeed(&e.need)
	return search.chooser.at(time.Now()).firstObstacle(anyExitOf(m.view.Proxy("ns/a")), use)
}

func TestStanding_NamesWhatKeepsARequestFromAnExit(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*eligibility)
		// want has the results for a use without a lease, for a lease, and for the return of a login.
		want [3]obstacle
	}{
		"a free proxy": {change: func(*eligibility) {}},
		"a password for other proxies": {
			func(e *eligibility) {
				e.update.Settings.Logins[0].Principal.Selector = map[string]string{"country": "de"}
			}, [3]obstacle{unseen, unseen, unseen},
		},
		"a session at a proxy that rotates by itself": {
			func(e *eligibility) { e.query.Client.Session, e.proxy().Rotating = "cart", &rotating.Spec{} },
			[3]obstacle{unwanted, unwanted, unwanted},
		},
		"a cordoned proxy keeps its leases": {
			func(e *eligibility) { e.proxy().Available = false },
			[3]obstacle{unavailable, noObstacle, unavailable},
		},
		"a draining proxy does not": {
			func(e *eligibility) { e.proxy().Available, e.proxy().Serving = false, false },
			[3]obstacle{unavailable, outOfService, unavailable},
		},
		"a capped proxy": {
			func(e *eligibility) { e.proxy().Capped = true }, [3]obstacle{needsLease},
		},
		"a tier that was left": {
			func(e *eligibility) { e.need.Tiers.Floor = 1 }, [3]obstacle{wrongTier, wrongTier},
		},
		"a tier that costs too much": {
			func(e *eligibility) { e.proxy().Tier, e.need.Tiers.Dearer = 1, policy.Above(0) },
			[3]obstacle{wrongTier, wrongTier},
		},
		"a barred namespace": {
			func(e *eligibility) { e.query.Barred = []string{"ns"} }, [3]obstacle{wrongTier, wrongTier},
		},
		"a proxy that has failed": {
			func(e *eligibility) { e.failedUntil(Readmission); e.serves("a") },
			[3]obstacle{failed, failed, failed},
		},
		"at a site that still fails": {
			func(e *eligibility) { e.failedUntil(SiteWorks) }, [3]obstacle{failed, failed, failed},
		},
		"at a site that works now": {change: func(e *eligibility) { e.failedUntil(SiteWorks); e.serves("b") }},
		"an exit that a session has left": {
			func(e *eligibility) { e.failedUntil(ExitIsServed); e.serves("b") },
			[3]obstacle{failed, failed, failed},
		},
		"which has been served since": {
			change: func(e *eligibility) { e.failedUntil(ExitIsServed); e.serves("a") },
		},
		"a refused URL moves no login": {
			func(e *eligibility) { e.need.Exclusions.Passed = []*Try{e.earlier} }, [3]obstacle{passed, passed},
		},
		"and excludes no tunnel test": {
			change: func(e *eligibility) { e.need.Exclusions.Passed, e.need.TunnelTest = []*Try{e.earlier}, true },
		},
		"a cooldown for the host": {
			func(e *eligibility) { e.coolsDown("shop.test") }, [3]obstacle{inCooldown, inCooldown, inCooldown},
		},
		"a cooldown for another host": {change: func(e *eligibility) { e.coolsDown("other.test") }},
		"a pinned request ignores cooldown": {
			change: func(e *eligibility) { e.coolsDown("shop.test"); e.query.Client.Pin = "ns/a" },
		},
		"a paused exit keeps its users": {(*eligibility).pausesExit, [3]obstacle{paused}},
		"the last resort ignores a pause": {
			change: func(e *eligibility) { e.pausesExit(); e.need.LastResort = true },
		},
		"and so does a tunnel": {change: func(e *eligibility) { e.pausesExit(); e.query.Page = Page{} }},
	} {
		t.Run(name, func(t *testing.T) {
			var got [3]obstacle
			for i, use := range []obstacle{forUseWithoutLease, forLease, forReturn} {
				got[i] = obstacleFor(t, use, c.change)
			}
			if got != c.want {
				t.Errorf("got the obstacles %b, want %b", got, c.want)
			}
		})
	}
}

func TestStanding_EachObstacleHasItsRowAndEachThatUsersCanMeetHasACause(t *testing.T) {
	if last := standingTable[len(standingTable)-1].obstacle; last != failing {
		t.Fatalf("the table ends with the obstacle %b", last)
	}
	// An ordinary first request meets none of these on an available proxy.
	const ofOneRequest = unavailable | outOfService | failed | passed | passedID | unreliable | unproven | limited | slowForRequest
	for i, row := range standingTable {
		if row.obstacle != 1<<i {
			t.Errorf("row %d has the obstacle %b", i, row.obstacle)
		}
		if isShown := row.obstacle&forViews&^ofOneRequest != 0; isShown != (row.shownAs != "") {
			t.Errorf("row %d is shown as %q", i, row.shownAs)
		}
	}
}
