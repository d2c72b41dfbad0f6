package lease

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func reportAs(t *testing.T, f *fixture, principal string, key fleet.LeaseKey, target string) {
	t.Helper()
	wantErr(t, "ReportProxy", f.ledger.ReportProxy(t.Context(), key, Report{
		Principal: principal, Shared: true, Result: ResultBanned, Target: target,
	}), nil)
}

func TestCooldowns_AFloodOfReportsNeitherWidensNorEndsThoseOfOthers(t *testing.T) {
	for table, c := range map[string]struct{ most, reports int }{
		"of the ledger": {20, 40}, "of one proxy": {DefaultMaxCooldowns, MaxTargets + 20},
	} {
		t.Run(table, func(t *testing.T) {
			f := newFixture(t, func(o *Options) { o.MaxCooldowns = c.most })
			key := f.put("a", exitAt("198.51.100.1"))
			reportAs(t, f, "modest", key, "before.example")
			for i := range c.reports {
				if i == 5 {
					reportAs(t, f, "modest", key, "site-0.example") // the other principal has reported it first
				}
				f.clock.Step(time.Millisecond)
				reportAs(t, f, "greedy", key, fmt.Sprintf("site-%d.example", i))
			}

			reportAs(t, f, "modest", key, "after.example")
			for _, target := range []string{
				"before.example", "site-0.example", "after.example",
				fmt.Sprintf("site-%d.example", c.reports-1),
			} {
				f.refused(t, ask(target))
			}

			f.acquire(t, ask("other.example"))
			f.acquire(t, ask("site-1.example"))
			if got := f.ledger.cooldowns.byEnd.Len(); got != min(c.most, 2*MaxTargets) {
				t.Errorf("%d cooldowns are kept", got)
			}
		})
	}
}

func TestCooldowns_KeepTheirPrincipalThroughARestart(t *testing.T) {
	t.Parallel()
	f := newStoredFixture(t, inFile(t.TempDir()))
	f.change = func(o *Options) { o.MaxCooldowns = 4 }
	key := f.put("a")
	f.start(false)
	defer f.crash()

	reportAs(t, f.fixture, "modest", key, "shop.example")
	for i := range 8 {
		f.clock.Step(time.Second)
		reportAs(t, f.fixture, "greedy", key, fmt.Sprintf("site-%d.example", i))
		if i == 4 {
			f.crash()
			f.start(false)
		}
	}

	f.refused(t, ask("shop.example"))
	f.acquire(t, ask("site-0.example"))
}

func TestSession_MovesAlthoughItsPrincipalHasItsShareOfLeases(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.MaxLive = 4 })
	key := f.put("a")
	req := ask("shop.example")
	req.Shared = true

	for i := range 3 {
		req.Session.ID = fmt.Sprint(i)
		f.acquire(t, req)
	}

	f.put("b")
	reportAs(t, f, "crawler", key, "shop.example")
	if got := f.acquire(t, req).Proxy.Key.Name; got != "b" {
		t.Errorf("the session is on %s", got)
	}

	req.Session.ID = "new"
	_, err := f.ledger.Acquire(t.Context(), req)
	wantErr(t, "a further session", err, ErrOverloaded)
}

func TestEndedLeasesAndSessions_AreNotForgottenBecauseOfAnotherPrincipal(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.MaxRemembered = 160 })
	f.put("a")
	use := func(principal, session string) string {
		l := f.acquire(t, Request{TTL: time.Minute, Principal: principal, Session: Session{ID: session}})
		wantErr(t, "EndSession", f.ledger.EndSession(t.Context(), principal, session), nil)
		return l.ID
	}
	id := use("modest", "s")
	f.clock.Step(time.Second)
	for i := range maxDormant + 1 {
		use("greedy", fmt.Sprint(i))
	}

	wantErr(t, "a late report", f.ledger.Report(t.Context(), id, Report{Principal: "modest", Result: ResultOK}), nil)
	if f.ledger.SessionLease("modest", "s") != id || f.ledger.sessions.dormant.Len() != maxDormant {
		t.Errorf("the session is forgotten, or %d are too many", f.ledger.sessions.dormant.Len())
	}
}
