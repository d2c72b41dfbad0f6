package exits_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/operatorclient"
)

func TestPause_ThatOutlastsTheWait(t *testing.T) {
	paused := func(name string, d time.Duration, events func(*gateway)) {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.pauses("a", d)
			events(g)
		})
	}
	paused("holds the crawler of one site, which would otherwise use up its list", time.Minute, func(g *gateway) {
		g.page().isRefusedAfter(exits.Paused, wait)
	})
	paused("does not hold it for a daily quota", 2*time.Hour, func(g *gateway) {
		g.page().isRefused(exits.Paused)
	})
	paused("does not hold a crawler that other sites serve", time.Minute, func(g *gateway) {
		g.page(at("other.test")).gets("a").isServed()
		g.page().isRefused(exits.Paused)
	})

	paused("holds one that gets only images from other hosts", time.Minute, func(g *gateway) {
		g.page(at("cdn.test"), image).gets("a").isServed()
		g.page().isRefusedAfter(exits.Paused, wait)
	})

	paused("holds a request while a proxy in cooldown may return", 2*time.Hour, func(g *gateway) {
		g.set("b")
		g.ban("b")
		g.page().needs(noWait).isRefused(exits.Paused)
		g.after(time.Second, func() { g.set("b", replaced) })
		g.page().getsAfter("b", time.Second)
	})
}

func TestPause_ThatEndsInTime(t *testing.T) {
	story(t, "is waited for by a retry that would not wait for a new exit", func(g *gateway) {
		g.set("a b")
		g.ban("b")
		g.pauses("a", 5*time.Second)
		g.page().needs(noWait).getsAfter("a", 5*time.Second)
	})

	story(t, "is the one that ends first", func(g *gateway) {
		g.set("a b c")
		g.pauses("a", 2*time.Hour)
		g.pauses("b", 5*time.Second)
		g.pauses("c", 2*time.Hour)
		g.page().getsAfter("b", 5*time.Second)
	})

	story(t, "is waited for by a crawler that other sites serve", func(g *gateway) {
		g.set("a")
		g.page(at("other.test")).gets("a").isServed()
		g.pauses("a", 5*time.Second)
		g.after(time.Second, func() { expect(g, "the waiting requests", len(g.report().Waiting), 1) })
		expect(g, "the reason", g.page().getsAfter("a", 5*time.Second).search.Reason(), exits.Paused)
	})

	story(t, "may be the control request of another exit", func(g *gateway) {
		g.set("a b")
		g.serves("a b")
		g.suspects("a")
		g.pauses("b", 2*time.Hour)
		g.load("b", 2)
		expect(g, "the reason", g.page().getsAfter("a", controlTime).search.Reason(), exits.Checking)
	})

	story(t, "does not hold a part of another site's page", func(g *gateway) {
		g.set("a")
		g.pauses("a", 5*time.Second)
		g.page(bestEffort).isRefused(exits.Paused)
	})

	story(t, "is tested by one request at a time", func(g *gateway) {
		g.set("a")
		g.serves("a")
		g.pauses("a", time.Second)
		g.pass(wait)
		g.page().gets("a")
		expect(g, "the next request waits", g.page().acquire() > 0, true)
	})
}

func TestBestEffortRequest_WaitsForNothing(t *testing.T) {
	story(t, "it uses an exit that is being checked", func(g *gateway) {
		g.set("a")
		g.serves("a")
		g.suspects("a")
		g.page(bestEffort).gets("a")
	})

	story(t, "it leaves the test of a paused exit to a page, which a slow tracker would otherwise hold back", func(g *gateway) {
		g.set("a")
		g.serves("a")
		g.pauses("a", time.Second)
		g.pass(wait)
		g.page(bestEffort).gets("a")
		g.page().gets("a")
	})

	story(t, "it is refused if its exits are in cooldown", func(g *gateway) {
		g.set("a")
		g.coolDown("a", shop)
		g.page(bestEffort).isRefused(exits.NothingFree)
		g.page().isRefusedAfter(exits.NothingFree, wait)
		expect(g, "the page has asked the operator", len(g.leaseCalls()) > 0, true)
	})

	story(t, "it tries an exit that the site refuses", func(g *gateway) {
		g.set("a")
		g.refuses("a")
		expect(g, "the advice", g.page(bestEffort).isRefused(exits.AllBlocked).Advice, exits.LastResort)
	})
}

func TestBlockedSite_GetsOnlyLastResortsAndTrials(t *testing.T) {
	blocked := func(name string, events func(*gateway)) {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.refuses("a")
			events(g)
		})
	}
	blocked("gets three last resorts, and then holds its requests", func(g *gateway) {
		for range 3 {
			expect(g, "the advice", g.page().isRefused(exits.AllBlocked).Advice, exits.LastResort)
		}
		expect(g, "the advice", g.page().isRefusedAfter(exits.AllBlocked, wait).Advice, exits.NoAdvice)
		g.page().needs(lastResort).gets("a")
	})

	blocked("gets no last resort for a request that already has its response", func(g *gateway) {
		r := g.page().needs(func(n *exits.Need) { n.Responded = true })
		expect(g, "the advice", r.isRefused(exits.AllBlocked).Advice, exits.NoAdvice)
	})

	blocked("lets a request wait for a trial that comes in time", func(g *gateway) {
		g.pass(g.report().Blocked[0].NextTrial.Duration() - 5*time.Second)
		g.page().getsAfter("a", 5*time.Second)
	})

	blocked("lets a request wait for another group, whatever a third would cost", func(g *gateway) {
		g.set("b", ownGroup)
		g.pauses("b", 5*time.Second)
		g.set("paid", budgeted, tier(1))
		g.spendBudget()
		g.load("a", 1)
		g.page().getsAfter("b", 5*time.Second)
	})

	blocked("lets a request wait for its trial while another group has a long pause", func(g *gateway) {
		g.set("b", ownGroup)
		g.pauses("b", 2*time.Hour)
		g.pass(g.report().Blocked[0].NextTrial.Duration() - 5*time.Second)
		g.page().getsAfter("a", 5*time.Second)
	})

	story(t, "is not spared requests if only a vendor prohibits it", func(g *gateway) {
		g.set("v", vendor)
		g.page().gets("v").fails(exits.BlameProhibition)
		for range 4 {
			expect(g, "the advice", g.page().isRefused(exits.AllBlocked).Advice, exits.LastResort)
		}
	})
}

// Requests share their survey of the exits for a moment, which must not pass one request's own
// obstacles on to another.
func TestRequest_IsNotHeldBackByWhatHoldsBackAnother(t *testing.T) {
	for name, hinder := range map[string]func(*gateway) *request{
		"a proxy that has failed it": func(g *gateway) *request { return g.page().gets("b").fails(exits.BlameSite) },
		"a proxy that has refused it": func(g *gateway) *request {
			return g.page().gets("b").ends(exits.Conclusion{}).passes()
		},
		"a barred namespace": func(g *gateway) *request { return g.page(barred("other")) },
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.set("b", otherNamespace)
			g.pauses("a", 2*time.Hour)
			hinder(g).isRefused(exits.Paused)
			g.page().gets("b")
		})
	}

	story(t, "a last resort", func(g *gateway) {
		g.set("a")
		g.refuses("a")
		g.page().isRefused(exits.AllBlocked)
		g.page().needs(lastResort).gets("a")
	})

	story(t, "a second try", func(g *gateway) {
		g.set("a b")
		g.load("b", 2)
		first := g.page().gets("a")
		g.pauses("a", 2*time.Hour)
		g.pauses("b", time.Second)
		g.pass(2 * time.Second)
		expect(g, "the second try through an exit that needs a test", first.second(), "")
		g.page().needs(noWait).gets("b")
	})

	story(t, "a proxy that has just been added", func(g *gateway) {
		g.set("a")
		g.pauses("a", 2*time.Hour)
		g.page().isRefused(exits.Paused)
		g.set("b")
		g.page().gets("b")
	})
}

func TestRetry_WaitsOnlyForAProxyThatItHasNotTried(t *testing.T) {
	for name, c := range map[string]struct {
		other trait
		want  time.Duration
	}{
		"a proxy that may recover":         {unhealthy, wait},
		"a proxy of a barred namespace":    {otherNamespace, 0},
		"a proxy that a tunnel cannot pay": {pricedPerRequest, 0},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.set("b", c.other)
			g.tunnel(barred("other")).gets("a").fails(exits.BlameSite).needs(onlyUntried).isRefusedAfter(exits.NothingFree, c.want)
		})
	}

	story(t, "a busy proxy of the next tier", func(g *gateway) {
		g.set("a")
		g.set("dear", tier(1), capped)
		g.tunnel(barred("other")).needs(func(n *exits.Need) { n.Tiers.Dearer = 2 }).gets("a").fails(exits.BlameSite).
			needs(func(n *exits.Need) {
				n.Tiers = exits.Tiers{Floor: 1}
			}).needs(onlyUntried).isRefusedAfter(exits.NothingFree, wait)
	})
}

// unproven ends the try with a rejection for which no control was possible, so that its exit may
// still turn out to be the cause.
func (r *request) unproven() *request {
	r.receives(overloaded).ends(exits.Conclusion{Suspect: &blocks.Rejection{Sign: overloaded.Sign, Guesses: 3}})
	r.need.Exclusions.Unproven = append(r.need.Exclusions.Unproven, r.try)
	return r.passes()
}

func TestRetry_IsAdvisedToWaitIfAnExitThatItHasPassedMayBeAtFault(t *testing.T) {
	ban := func(g *gateway) { g.ban("a") }
	for name, c := range map[string]struct {
		meanwhile func(*gateway)
		need      func(*exits.Need)
		want      exits.Advice
	}{
		"nothing speaks against the exit": {func(*gateway) {}, noWait, exits.NoAdvice},
		"it has been banned":              {ban, noWait, exits.WaitAfterAll},
		"it has been removed":             {func(g *gateway) { g.remove("a") }, noWait, exits.WaitAfterAll},
		"it has been paused": {
			func(g *gateway) { g.pauses("a", 2*time.Hour) }, noWait, exits.WaitAfterAll,
		},
		"it is being checked":           {func(g *gateway) { g.suspects("a") }, noWait, exits.WaitAfterAll},
		"the request may wait already":  {ban, onlyUntried, exits.NoAdvice},
		"the request has left the tier": {ban, func(n *exits.Need) { noWait(n); aboveTier0(n) }, exits.NoAdvice},
		"the request is a last resort":  {ban, func(n *exits.Need) { noWait(n); lastResort(n) }, exits.NoAdvice},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.serves("a")
			r := g.page().gets("a").unproven()
			c.meanwhile(g)
			expect(g, "the advice", r.needs(c.need).isRefused(exits.NothingFree).Advice, c.want)
		})
	}
}

func TestWait_EndsWhenItsClientHasNoUseForIt(t *testing.T) {
	for reason, end := range map[string]func(*gateway, *request){
		"the client leaves":    func(_ *gateway, r *request) { r.left.Store(true) },
		"the crawler is ended": func(g *gateway, _ *request) { g.clientStopping.Store(true) },
	} {
		for place, prepare := range map[string]func(*gateway){
			"in a pause":              func(g *gateway) { g.set("a"); g.pauses("a", time.Minute) },
			"in the operator's queue": func(g *gateway) { g.set("a", capped) },
		} {
			story(t, reason+" "+place, func(g *gateway) {
				prepare(g)
				r := g.page()
				g.after(2*time.Second, func() { end(g, r) })
				expect(g, "the wait", r.acquire(), 2*time.Second)
			})
		}

		story(t, reason+" between two tries", func(g *gateway) {
			r, began := g.page(), time.Now()
			g.after(2*time.Second, func() { end(g, r) })
			r.search.Pause(g.Context(), began.Add(wait), gatewayapi.ForPause)
			expect(g, "the wait", time.Since(began).Round(time.Second), 2*time.Second)
		})
	}

	story(t, "a pause between two tries ends by itself", func(g *gateway) {
		began := time.Now()
		g.page().search.Pause(g.Context(), began.Add(3*time.Second), gatewayapi.ForPause)
		expect(g, "the wait", time.Since(began).Round(time.Second), 3*time.Second)
	})

	story(t, "a crawler that is ended can still upload its results", func(g *gateway) {
		g.set("a", capped)
		g.operatorLeases("a")
		g.clientStopping.Store(true)
		g.scriptOperator(func(o *operator) { o.takes = 700 * time.Millisecond })
		g.tunnel().getsAfter("a", time.Second)
		g.scriptOperator(func(o *operator) { o.takes = 2 * time.Second })
		g.tunnel().needs(noWait).getsAfter("a", 2*time.Second)
	})
}

func TestOperatorsQueue_HoldsOnlyRequestsThatItCanHelp(t *testing.T) {
	story(t, "shows its requests to the user, but not those that only ask", func(g *gateway) {
		g.set("a", capped)
		g.operatorLeases("a")
		g.scriptOperator(func(o *operator) { o.takes = 2 * time.Second })
		g.after(time.Second, func() { expect(g, "the waiting requests", len(g.report().Waiting), 1) })
		g.tunnel().acquire()
		g.after(time.Second, func() { expect(g, "the waiting requests", len(g.report().Waiting), 0) })
		g.tunnel().needs(noWait).acquire()
		expect(g, "the wait", g.lastCall().Wait, 0)
	})

	story(t, "does not take a pinned request", func(g *gateway) {
		g.set("a", capped)
		g.operatorLeases("a")
		g.tunnel(pinned("a")).gets("a")
		expect(g, "the wait", g.lastCall().Wait, 0)
	})

	story(t, "is left regularly while an exit is paused, and is told to avoid that exit", func(g *gateway) {
		g.set("a")
		g.set("b", capped)
		g.pauses("a", 5*time.Second)
		g.page().getsAfter("a", 5*time.Second)
		expect(g, "the proxies to avoid", strings.Join(g.lastCall().Avoid, " "), "ns/a")
	})

	story(t, "is not asked again and again while it is full", func(g *gateway) {
		g.set("a", capped)
		for range operatorclient.MaxQueued {
			r := g.tunnel()
			g.running.Go(func() { r.acquire() })
		}

		g.pass(0)
		r := g.tunnel()
		g.after(time.Second, func() { r.left.Store(true) })
		r.acquire()
		expect(g, "the calls", len(g.leaseCalls()), operatorclient.MaxQueued+1)
		expect(g, "the wait of the last", g.lastCall().Wait, 0)
	})

	story(t, "is not needed for an uncapped proxy that comes up while calls fail", func(g *gateway) {
		g.scriptOperator(func(o *operator) { o.err = errors.New("connection refused") })
		g.after(time.Second, func() { g.set("a") })
		g.tunnel().getsAfter("a", time.Second)
	})
}

func TestLease_OnAPausedExitIsGivenBackForAnother(t *testing.T) {
	story(t, "at once", func(g *gateway) {
		g.set("a b", capped)
		g.operatorLeases("a")
		g.pauses("a", time.Minute)
		g.scriptOperator(func(o *operator) { o.takes = 100 * time.Millisecond })
		g.after(50*time.Millisecond, func() { g.operatorLeases("b") })
		g.page().gets("b")
		expect(g, "the proxies to avoid", strings.Join(g.lastCall().Avoid, " "), "ns/a")
	})
}

func TestLease_OnACappedVendorGetsAnID(t *testing.T) {
	story(t, "without a session", func(g *gateway) {
		g.set("v", vendor, capped)
		g.operatorLeases("v")
		expect(g, "has an ID", g.page().gets("v").try.ExitName() != "", true)
	})
}

func TestShortage_NamesAnExhaustedAccount(t *testing.T) {
	story(t, "if no other proxy matches", func(g *gateway) {
		g.set("v", unhealthy, func(p *gatewayapi.Proxy) { p.Exhausted = "no traffic left" })
		expect(g, "the detail", g.tunnel().needs(noWait).isRefused(exits.AccountExhausted).Detail,
			"ns/v: no traffic left")
		g.set("a", unhealthy)
		g.tunnel().needs(noWait).isRefused(exits.NothingFree)
	})
}
