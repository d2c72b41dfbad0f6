package exits_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// sessionStory begins with a session that the shop has served through a. If it asks the operator
// again, it gets b.
func sessionStory(t *testing.T, name string, events func(*gateway)) {
	story(t, name, func(g *gateway) {
		g.set("a b")
		g.operatorLeases("a")
		g.page(inSession, withCookies).gets("a").isServed()
		g.operatorLeases("b")
		events(g)
	})
}

func TestSession_KeepsItsExit(t *testing.T) {
	sessionStory(t, "on a cordoned proxy", func(g *gateway) {
		g.set("a", cordoned)
		g.page(inSession).gets("a")
	})

	sessionStory(t, "through a pause", func(g *gateway) {
		g.pauses("a", 5*time.Second)
		g.page(inSession).getsAfter("a", 5*time.Second)
	})

	story(t, "through a pause before its first page, if it is strict", func(g *gateway) {
		g.set("a b")
		g.serves("b")
		g.operatorLeases("a")
		g.page(inStrictSession, at("other.test")).gets("a").isServed()
		g.pauses("a", 5*time.Second)
		g.page(inStrictSession).getsAfter("a", 5*time.Second)
	})

	story(t, "after a pause that has ended before its first page, and tests that exit", func(g *gateway) {
		g.set("a b")
		g.serves("b")
		g.operatorLeases("a")
		g.page(inSession, at("other.test")).gets("a").isServed()
		g.operatorLeases("b")
		g.pauses("a", time.Second)
		g.pass(wait)
		g.page(inSession).gets("a")
	})

	sessionStory(t, "through a control request", func(g *gateway) {
		g.suspects("a")
		g.page(inSession).getsAfter("a", controlTime)
	})

	sessionStory(t, "when an advertiser of its page has banned it", func(g *gateway) {
		g.coolDown("a", "ads.test")
		g.page(inSession, bestEffort, at("ads.test")).isRefused(exits.NothingFree)
		g.page(inSession, bestEffort, at("fonts.test")).gets("a")
	})

	sessionStory(t, "when the principal has reached its limit of sessions", func(g *gateway) {
		named := func(i int) option { return func(q *exits.Query) { q.Client.Session = fmt.Sprint(i) } }
		for i := range maxSessions - 1 {
			g.page(named(i)).gets("b")
		}
		g.page(named(maxSessions)).isRefused(exits.TooManySessions)
		g.page(inSession).gets("a")
		g.scriptOperator(func(o *operator) { o.err = errors.New("bad gateway") })
		g.page(via("none")).needs(noWait).isRefused(exits.NotReady)
	})

	for name, lose := range map[string]func(*gateway){
		"is away":       func(g *gateway) { g.exits.Disconnected() },
		"does not work": func(g *gateway) { g.scriptOperator(func(o *operator) { o.err = errors.New("bad gateway") }) },
	} {
		sessionStory(t, "while the operator that should confirm it "+name, func(g *gateway) {
			g.exits.Apply(&gatewayapi.Update{Epoch: "2", Proxies: []gatewayapi.Proxy{g.proxies["ns/a"]}}, true)
			lose(g)
			g.page(inSession).gets("a")
		})
	}

	for name, kind := range map[string]option{
		"strict":                                inStrictSession,
		"loading a part of another site's page": func(q *exits.Query) { inSession(q); bestEffort(q) },
	} {
		story(t, "although the site refuses it, if it is "+name, func(g *gateway) {
			g.set("a")
			g.operatorLeases("a")
			g.page(kind, at("other.test")).gets("a").isServed()
			g.refuses("a")
			g.page(kind).gets("a")
		})
	}
}

func TestSession_MovesAndNamesTheCause(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*gateway)
		want  gatewayapi.MoveCause
	}{
		"a ban":           {func(g *gateway) { g.ban("a") }, gatewayapi.MovedCooldown},
		"a removed proxy": {func(g *gateway) { g.remove("a") }, gatewayapi.MovedGone},
		"a failed probe":  {func(g *gateway) { g.set("a", unhealthy) }, gatewayapi.MovedBroken},
		"a drain":         {func(g *gateway) { g.set("a", draining) }, gatewayapi.MovedDraining},
		"a refusal":       {func(g *gateway) { g.refuses("a") }, gatewayapi.MovedRejected},
		"a lower maxTier": {
			func(g *gateway) { g.set("a", tier(1)); g.setSite(site.Spec{BarredTiers: policy.Above(0)}) },
			gatewayapi.MovedOther,
		},
		"a lease that's gone": {
			func(g *gateway) { g.apply(gatewayapi.Update{Retired: []gatewayapi.Retired{{ID: "lease-1"}}}) },
			gatewayapi.MovedOther,
		},
	} {
		sessionStory(t, name, func(g *gateway) {
			c.event(g)
			expect(g, "the cause", g.page(inSession).gets("b").search.Moved(), c.want)
		})
	}

	for name, c := range map[string]struct {
		responded, leaving bool
		want               gatewayapi.MoveCause
	}{
		"a failed connection":                   {want: gatewayapi.MovedBroken},
		"a rejection":                           {responded: true, want: gatewayapi.MovedRejected},
		"a failed connection after a rejection": {responded: true, leaving: true, want: gatewayapi.MovedBroken},
	} {
		sessionStory(t, name, func(g *gateway) {
			blame := exits.BlameNobody
			if c.leaving {
				blame = exits.BlameSite
			}
			r := g.page(inSession).gets("a").fails(blame)
			r.need.Responded = c.responded
			expect(g, "the cause", r.gets("b").search.Moved(), c.want)
		})
	}

	sessionStory(t, "an advertiser's request moves it if the proxy drains", func(g *gateway) {
		g.coolDown("a", "ads.test")
		g.set("a", draining)
		g.page(inSession, bestEffort, at("ads.test")).gets("b")
	})

	sessionStory(t, "or is in cooldown for all hosts", func(g *gateway) {
		g.coolDown("a", "")
		g.page(inSession, bestEffort, at("ads.test")).gets("b")
	})

	sessionStory(t, "a tunnel test finds the proxy to which it moves", func(g *gateway) {
		r := g.page(inSession).gets("a").fails(exits.BlameUnclear)
		r.need.TunnelTest = true
		r.gets("b").opens().ends(exits.Conclusion{})
		r.need.TunnelTest = false
		r.gets("b")
		expect(g, "the proxy that is asked for", g.lastCall().MoveTo, "ns/b")

		g.set("c", capped)
		g.operatorLeases("c")
		r.fails(exits.BlameUnclear).need.TunnelTest = true
		r.gets("c")
		expect(g, "the proxy that the next test asks for", g.lastCall().MoveTo, "")
	})

	sessionStory(t, "a session that has ended begins again without a move", func(g *gateway) {
		g.pass(time.Hour)
		expect(g, "the cause", g.page(inSession).gets("b").search.Moved(), "")
	})

	sessionStory(t, "the operator's notice does not replace the cause that the gateway knows", func(g *gateway) {
		g.apply(gatewayapi.Update{Retired: []gatewayapi.Retired{{ID: "lease-1"}}})
		g.set("a", draining)
		g.scriptOperator(func(o *operator) { o.response.MovedFrom = "ns/earlier" })
		expect(g, "the cause", g.page(inSession).gets("b").search.Moved(), gatewayapi.MovedDraining)
	})
}

func TestSession_OnAVendorsID(t *testing.T) {
	onID := func(name string, events func(g *gateway, first *request)) {
		story(t, name, func(g *gateway) {
			g.set("v", vendor)
			g.operatorLeases("v")
			events(g, g.page(inSession).gets("v"))
		})
	}

	keepsID := func(g *gateway, first *request) bool { return g.page(inSession).gets("v").try.SharesExit(first.try) }
	onID("keeps it after a lost try", func(g *gateway, first *request) {
		first.reports(exits.Outcome{Kind: exits.Lost}).ends(exits.Conclusion{})
		expect(g, "kept", keepsID(g, first), true)
	})

	onID("leaves it once the form of the IDs has changed", func(g *gateway, first *request) {
		g.set("v", vendor, func(p *gatewayapi.Proxy) { p.Rotating.IDs.Base = 36 })
		expect(g, "kept", keepsID(g, first), false)
	})

	onID("is told when it has expired", func(g *gateway, first *request) {
		first.isServed()
		g.pass(time.Minute)
		expect(g, "the cause", g.page(inSession).gets("v").search.Moved(), gatewayapi.MovedExpired)
	})

	onID("is told when it is broken", func(g *gateway, first *request) {
		first.fails(exits.BlameID)
		expect(g, "the cause", g.page(inSession).gets("v").search.Moved(), gatewayapi.MovedBroken)
	})

	onID("is told of no cause that it has not met", func(g *gateway, first *request) {
		first.isServed()
		g.exits.Apply(&gatewayapi.Update{Epoch: "1", Proxies: []gatewayapi.Proxy{g.proxies["ns/v"]}}, true)
		expect(g, "the cause", g.page(inSession).gets("v").search.Moved(), gatewayapi.MovedOther)
	})
}

func TestSession_AsksTheOperatorOnlyWhenItNeedsALease(t *testing.T) {
	story(t, "its first connections ask only once", func(g *gateway) {
		g.set("a")
		g.operatorLeases("a")
		g.scriptOperator(func(o *operator) { o.takes = time.Second })
		other := g.tunnel(inSession)
		g.running.Go(func() { other.acquire() })
		g.pass(0)
		g.tunnel(inSession).getsAfter("a", time.Second)
		expect(g, "the calls", len(g.leaseCalls()), 1)
	})

	sessionStory(t, "a connection that can stay does not wait for one that asks to move", func(g *gateway) {
		moving := g.tunnel(inSession).gets("a").fails(exits.BlameSite)
		g.scriptOperator(func(o *operator) { o.takes = time.Second })
		g.running.Go(func() { moving.acquire() })
		g.pass(0)
		g.tunnel(inSession).gets("a")
	})

	story(t, "it stops using a capped proxy whose lease cannot be extended", func(g *gateway) {
		g.set("a", capped)
		g.operatorLeases("a")
		g.page(inSession).gets("a").isServed()
		g.exits.Disconnected()
		g.pass(gatewayapi.CappedValidity)
		g.page(inSession).needs(noWait).isRefused(exits.NotReady)
	})

	story(t, "it gives back an exit that the site refuses, and takes a paused one", func(g *gateway) {
		g.set("a b")
		g.refuses("b")
		g.pauses("a", 5*time.Second)
		g.operatorLeases("b")
		g.scriptOperator(func(o *operator) { o.takes = 100 * time.Millisecond })
		g.after(50*time.Millisecond, func() { g.operatorLeases("a") })
		g.page(inSession).getsAfter("a", 5*time.Second)
		expect(g, "the proxies to avoid", strings.Join(g.lastCall().Avoid, " "), "ns/b")
	})

	sessionStory(t, "it leaves an exit that is paused before it has ever been served", func(g *gateway) {
		other := func(q *exits.Query) { q.Client.Session = "new" }
		g.page(other, at("other.test")).gets("b").isServed()
		g.pauses("b", time.Minute)
		g.operatorLeases("a")
		g.page(other).gets("a")
	})
}

// loginStory begins with a login that the shop has served through a. Other requests get b.
func loginStory(t *testing.T, name string, events func(g *gateway, login option)) {
	story(t, name, func(g *gateway) {
		g.set("a b")
		login := g.page(via("a")).gets("a").isServed().login()
		g.load("a", 3)
		events(g, following(login))
	})
}

func TestLogin_KeepsItsExit(t *testing.T) {
	loginStory(t, "through a short pause", func(g *gateway, login option) {
		g.pauses("a", 5*time.Second)
		g.page(login).getsAfter("a", 5*time.Second)
	})

	loginStory(t, "if a pinned request of the gateway's own follows it", func(g *gateway, login option) {
		g.page(login, pinned("a")).gets("a")
		g.pauses("a", time.Minute)
		g.page(login, pinned("a")).isRefused(exits.PinUnavailable)
	})

	loginStory(t, "through a control request", func(g *gateway, login option) {
		g.suspects("a")
		g.page(login).getsAfter("a", controlTime)
	})

	loginStory(t, "although one URL is tried elsewhere", func(g *gateway, login option) {
		g.page(login).gets("a").ends(exits.Conclusion{}).passes().gets("b")
		g.page(login).gets("a")
	})

	loginStory(t, "although a part of another site's page cannot wait for it", func(g *gateway, login option) {
		g.pauses("a", 5*time.Second)
		g.page(login, bestEffort).gets("b")
		g.page(login).getsAfter("a", 5*time.Second)
	})

	loginStory(t, "under a lease if the proxy is capped", func(g *gateway, login option) {
		g.set("a", capped)
		g.operatorLeases("b")
		g.after(time.Second, func() {
			g.operatorLeases("a")
			g.set("c")
		})
		g.page(login).getsAfter("a", time.Second)
		expect(g, "the proxy that is asked for", g.lastCall().MoveTo, "ns/a")
	})
}

func TestLogin_MovesForGood(t *testing.T) {
	for name, event := range map[string]func(*gateway){
		"after a ban":                         func(g *gateway) { g.ban("a") },
		"after a pause that outlasts a wait":  func(g *gateway) { g.pauses("a", time.Minute) },
		"once the site has refused its proxy": func(g *gateway) { g.refuses("a") },
		"once its proxy is removed":           func(g *gateway) { g.remove("a") },
	} {
		loginStory(t, name, func(g *gateway, login option) {
			event(g)
			g.page(login).gets("b")
			g.set("c")
			g.page(login).gets("b")
		})
	}

	story(t, "at once from a paused exit that the site has never served", func(g *gateway) {
		g.set("a b")
		login := following(g.page(via("a")).gets("a").ends(exits.Conclusion{}).login())
		g.serves("b")
		g.pauses("a", 5*time.Second)
		g.page(login).gets("b")
	})

	for name, event := range map[string]func(*gateway){
		"once its ID has expired": func(g *gateway) { g.pass(time.Minute) },
		"once the form of the IDs has changed": func(g *gateway) {
			g.set("v", vendor, func(p *gatewayapi.Proxy) { p.Rotating.IDs.Base = 36 })
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("v", vendor)
			first := g.page().gets("v").isServed()
			login := following(first.login())
			expect(g, "the ID is kept at first", g.page(login).gets("v").isServed().try.SharesExit(first.try), true)
			event(g)
			expect(g, "the ID is kept", g.page(login).gets("v").try.SharesExit(first.try), false)
		})
	}
}

func TestRedirect_WaitsForItsExitOnlyUntilItsTime(t *testing.T) {
	for pause, want := range map[time.Duration]struct {
		proxy string
		after time.Duration
	}{2 * time.Second: {"a", 2 * time.Second}, 5 * time.Second: {"b", 0}} {
		story(t, fmt.Sprint("a pause of ", pause), func(g *gateway) {
			g.set("a b")
			redirect := g.page(via("a")).gets("a").isServed().try.Ref().Affinity(time.Now().Add(3 * time.Second))
			g.pauses("a", pause)
			g.page(following(redirect)).getsAfter(want.proxy, want.after)
		})
	}
}

func TestSecondTry_UsesOnlyAWorkingExitThatItsRequestMayHave(t *testing.T) {
	story(t, "takes another proxy, but not one of another namespace", func(g *gateway) {
		g.set("a")
		r := g.page().gets("a")
		g.set("foreign", otherNamespace)
		expect(g, "the proxy", r.second(), "a")
		g.set("b")
		g.load("b", 3)
		expect(g, "the proxy", r.second(), "b")
	})

	story(t, "is not the trial of a blocked group", func(g *gateway) {
		g.set("a")
		g.set("b", ownGroup)
		g.refuses("b")
		r := g.page().gets("a")
		g.ban("a")
		g.pass(2 * time.Minute)
		expect(g, "the proxy", r.second(), "")
	})

	for name, c := range map[string]struct {
		meanwhile func(*gateway, *request)
		want      string
	}{
		"shares the exit":             {func(*gateway, *request) {}, "a"},
		"is not sent after a ban":     {func(g *gateway, _ *request) { g.ban("a") }, ""},
		"is not sent in a pause":      {func(g *gateway, _ *request) { g.pauses("a", time.Minute) }, ""},
		"is not sent after the first": {func(_ *gateway, r *request) { r.isServed() }, ""},
	} {
		sessionStory(t, "of a session "+name, func(g *gateway) {
			r := g.page(inSession).gets("a")
			c.meanwhile(g, r)
			expect(g, "the proxy", r.second(), c.want)
		})

		loginStory(t, "of a login "+name, func(g *gateway, login option) {
			r := g.page(login).gets("a")
			c.meanwhile(g, r)
			expect(g, "the proxy", r.second(), c.want)
		})
	}
}

// A site that ties its cookies to an address refuses them after a move, which says nothing about
// the new exit or the login.
func TestRefusalAfterAMove_IsPutDownToOldCookies(t *testing.T) {
	servedWith := func(s site.Summary, options ...option) func(*gateway, option) {
		return func(g *gateway, bound option) {
			g.page(append(options, bound)...).gets("b").receives(s).ends(exits.Conclusion{})
		}
	}

	nothing := func(*gateway, option) {}
	namesEnd := forbidden
	namesEnd.HasRetryAfter = true
	for name, c := range map[string]struct {
		before    func(g *gateway, bound option)
		kind      option
		rejection site.Summary
		want      bool
	}{
		"the first request with cookies":       {nothing, withCookies, forbidden, true},
		"not a request without cookies":        {nothing, plain, forbidden, false},
		"not a rate limit":                     {nothing, withCookies, tooMany, false},
		"not a refusal that states an end":     {nothing, withCookies, namesEnd, false},
		"not once the cookies have got a page": {servedWith(page, withCookies), withCookies, forbidden, false},
		"still after a page without cookies":   {servedWith(page), withCookies, forbidden, true},
		"still after a redirect": {
			servedWith(site.Summary{Grade: site.Redirected}, withCookies), withCookies, forbidden, true,
		},
		"still after a static file": {
			servedWith(site.Summary{Grade: site.Served, Static: true}, withCookies),
			withCookies, forbidden, true,
		},
		"still after another site's part": {
			servedWith(page, withCookies, bestEffort), withCookies, forbidden, true,
		},
	} {
		events := func(g *gateway, bound option) {
			g.ban("a")
			g.page(bound).gets("b").ends(exits.Conclusion{})
			c.before(g, bound)
			expect(g, "OldCookies",
				g.page(bound, c.kind).gets("b").isRejected(c.rejection).try.RejectedTry().OldCookies, c.want)
		}
		sessionStory(t, "of a session: "+name, func(g *gateway) { events(g, inSession) })
		loginStory(t, "of a login: "+name, events)
	}

	loginStory(t, "not for a redirect", func(g *gateway, _ option) {
		redirect := following(g.page(via("a")).gets("a").isServed().try.Ref().Affinity(time.Now().Add(wait)))
		g.ban("a")
		expect(g, "OldCookies",
			g.page(redirect, withCookies).gets("b").isRejected(forbidden).try.RejectedTry().OldCookies, false)
	})

	loginStory(t, "not for a login that has not moved", func(g *gateway, login option) {
		expect(g, "OldCookies",
			g.page(login, withCookies).gets("a").isRejected(forbidden).try.RejectedTry().OldCookies, false)
	})

	loginStory(t, "still after a late page through the old exit", func(g *gateway, login option) {
		late := g.page(login, withCookies).gets("a")
		g.ban("a")
		moved := g.page(login, withCookies).gets("b")
		late.isServed()
		expect(g, "OldCookies", moved.isRejected(forbidden).try.RejectedTry().OldCookies, true)
	})
}
