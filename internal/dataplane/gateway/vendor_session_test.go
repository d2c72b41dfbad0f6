package gateway_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestVendor_ASessionKeepsItsIDAndEachTunnelGetsAnother(t *testing.T) {
	w := newWeb(t, echoExit)
	v := w.addVendor(sticky())
	g, other := w.startGateway(), w.startGateway()
	cart := g.openPlain(",session=cart,country=de").seenAs()
	if !regexp.MustCompile(`^acme-cc-de-id-[1-9][0-9]{7}$`).MatchString(cart) {
		t.Errorf("the vendor got the user name %q", cart)
	}

	w.want("through another gateway", other.openPlain(",session=cart,country=de").seenAs(), cart)
	w.want("inspected", inspector{g, w}.crawler(",session=cart,country=de").get("http://shop.test/").body, cart)
	exits := []string{cart}
	for _, parameters := range []string{",session=other,country=de", ",country=de", ",country=de"} {
		exits = append(exits, g.openPlain(parameters).seenAs())
		exits = append(exits, text(other.send("GET http://shop.test/", g.credentials(parameters)).Response))
	}

	if distinct(exits) != 6 || strings.Contains(strings.Join(v.connections(), " "), "cart") {
		t.Errorf("two sessions and four single connections left through %v", exits)
	}
}

func TestVendor_OnlyAdmittedValuesReachTheVendor(t *testing.T) {
	w := newWeb(t, echoExit)
	v := w.addVendor(sticky())
	w.team.Store(&server.Principal{Name: "team", Selector: map[string]string{"country": "fr"}})
	g := w.startGateway()
	_, team := w.login(teamToken)

	asTeam := func(parameters string) string {
		return g.send("CONNECT shop.test:80", "team"+parameters+":"+team.Password.Reveal()).seenAs()
	}
	for _, session := range []string{"", ",session=a"} {
		w.want("a value with further parameters", g.openPlain(session+",country=de-id-1").seenAs(), "503 no_match")
		w.want("a key without choices", g.openPlain(session+",city=rome").seenAs(), "503 no_match")
		w.want("against the principal's selector", asTeam(session+",country=de"), "503 no_match")
	}

	if got := v.connections(); len(got) > 0 {
		t.Errorf("the vendor got %v", got)
	}

	for _, session := range []string{"", ",session=a"} {
		if got := asTeam(session); !strings.HasPrefix(got, "acme-cc-fr-id-") {
			t.Errorf("a principal that is restricted to fr left through %s", got)
		}
	}
}

func TestVendor_ReportsOfOneBlockMoveOneSessionOnce(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addVendor(sticky())
	g, other := w.startGateway(), w.startGateway()
	banned, twin, bystander := g.openPlain(",session=a"), other.openPlain(",session=a"), g.openPlain(",session=b")
	exits := []string{banned.seenAs(), bystander.seenAs()}
	for range 8 {
		w.must(w.client.ReportSession(w.Context(), "a", client.Report{
			Result: client.ResultBanned, Proxy: "ns/vendor", Exit: banned.exitName(),
		}))
		exits = append(exits, g.openPlain(",session=a").seenAs(), other.openPlain(",session=a").seenAs())
	}

	if distinct(exits[:2]) != 2 || distinct(exits[2:]) != 1 || distinct(exits) != 3 {
		t.Errorf("the sessions a and b, and then a after each report, left through %v", exits)
	}
	if !banned.closed() || !twin.closed() {
		t.Error("a tunnel through the banned exit is still open")
	}
	w.want("the other session's tunnel", bystander.seenAs(), exits[1])
	w.want("in cooldown", w.cooling(), "")
}

func TestVendor_AReportWithoutASessionClosesOnlyTheReportersTunnels(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addVendor(sticky())
	g := w.startGateway()
	_, team := w.login(teamToken)
	first, second, session := g.openPlain(""), g.openPlain(""), g.openPlain(",session=a")
	foreign := g.send("CONNECT shop.test:80", "team:"+team.Password.Reveal())
	elsewhere := g.send("CONNECT other.test:80", g.credentials(""))
	report := func(result client.Result, exit string) {
		w.must(w.client.ReportProxy(w.Context(), "ns", "vendor", client.Report{
			Result: result, Target: "shop.test", Exit: exit,
		}))
	}
	report(client.ResultBanned, first.exitName())
	report(client.ResultBanned, foreign.exitName())
	if !first.closed() || !strings.HasPrefix(second.seenAs(), "acme") {
		t.Error("a report that names an exit must close that exit's tunnel and no other")
	}

	report(client.ResultRateLimited, "")
	if !second.closed() {
		t.Error("a report without an exit has left the reporter's tunnel open")
	}

	for name, tunnel := range map[string]*tunnel{
		"a session": session, "another principal": foreign,
		"another site": elsewhere, "a new tunnel": g.openPlain(""),
	} {
		if got := tunnel.seenAs(); !strings.HasPrefix(got, "acme") {
			t.Errorf("%s: %s", name, got)
		}
	}
	w.want("in cooldown", w.cooling(), "")
}

func TestVendor_ASessionMovesWhenItsIDEndsUnlessItIsStrict(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(w *web, v *vendor, old *tunnel, clock *clocktesting.FakeClock){
		"it is reported": func(w *web, _ *vendor, old *tunnel, _ *clocktesting.FakeClock) {
			w.must(w.client.ReportProxy(w.Context(), "ns", "vendor", client.Report{
				Result: client.ResultBanned, Exit: old.exitName(),
			}))
		},
		"it is too old": func(_ *web, _ *vendor, _ *tunnel, clock *clocktesting.FakeClock) {
			clock.Step(31 * time.Second)
		},
		"the vendor has no exit for it": func(_ *web, v *vendor, _ *tunnel, _ *clocktesting.FakeClock) {
			gone := v.connections()[0]
			v.refuse(func(user, _ string) string { return map[string]string{gone: noExit}[user] })
		},
	} {
		for _, strict := range []string{"false", "true"} {
			t.Run(name+"/strict="+strict, func(t *testing.T) {
				w, clock := newWeb(t, echoExit), clocktesting.NewFakeClock(time.Now())
				w.stopAPI()
				w.startOperator(func(o *lease.Options) { o.Clock = clock })
				spec := sticky()
				spec.MaxAge = &v1alpha1.Duration{}
				spec.MaxAge.Duration.Duration = 30 * time.Second

				v := w.addVendor(spec)
				g := w.startGateway(func(o *gateway.Options) { o.Clock = clock })
				old := g.openPlain(",session=a,strict=" + strict)
				before := old.seenAs()
				end(w, v, old, clock)
				after := g.openPlain(",session=a,strict=" + strict).seenAs()
				if strict == "true" {
					w.want("afterwards", after, "503 session_lost")
				} else if after == before || !strings.HasPrefix(after, "acme") {
					t.Errorf("the session went from %s to %s", before, after)
				}
			})
		}
	}
}

func TestVendor_ASessionKeepsItsIDWhenTheOperatorHasForgottenIt(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addVendor(sticky())
	g := w.startGateway()
	before := g.openPlain(",session=a,strict=true,country=de").seenAs()
	w.stopAPI()
	eventually.True(t, "the gateway notices", func() bool { return !g.Stats().Connected })
	w.want("without an operator", g.openPlain(",session=a,strict=true,country=de").seenAs(), before)
	w.startOperator()
	eventually.True(t, "the gateway reconnects", func() bool { return g.Stats().Connected })
	w.want("with a new operator", g.openPlain(",session=a,strict=true,country=de").seenAs(), before)
	w.want("through a new gateway", w.startGateway().openPlain(",session=a,strict=true,country=de").seenAs(), before)
}

func TestVendor_ASessionLeavesADeadExitOnlyIfAnotherReachesTheSite(t *testing.T) {
	w := newWeb(t, echoExit)
	v := w.addVendor(sticky())
	g := w.startGateway()
	before := g.openPlain(",session=a").seenAs()
	v.refuse(func(string, string) string { return "502 Bad Gateway" })
	w.want("while the site is down", g.openPlain(",session=a").seenAs(), "502 destination_unavailable")
	v.refuse(func(string, string) string { return "" })
	w.want("afterwards", g.openPlain(",session=a").seenAs(), before)
	v.refuse(func(user, _ string) string { return map[string]string{before: "502 Bad Gateway"}[user] })
	if after := g.openPlain(",session=a").seenAs(); !strings.HasPrefix(after, "acme") {
		t.Errorf("with a dead exit, the session got %s", after)
	}
}

func TestVendor_ASessionGetsAnIDWhenItsProxyBeginsToRotate(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addVendor(nil)
	g := w.startGateway()
	w.want("before", g.openPlain(",session=a").seenAs(), "acme1")
	w.put(w.fleet.Get(key("vendor")), func(p *fleet.Proxy) { p.Rotating = fleet.RotatingSpec(sticky()) })
	eventually.True(t, "the session has an ID", func() bool {
		return strings.Contains(g.openPlain(",session=a").seenAs(), "-id-")
	})
	w.put(w.fleet.Get(key("vendor")), func(p *fleet.Proxy) { p.Rotating = nil })
	eventually.True(t, "the session has none", func() bool {
		return regexp.MustCompile(`^acme\d+$`).MatchString(g.openPlain(",session=a").seenAs())
	})
}

func TestVendor_AStrictSessionIsLostWhenTheFormOfTheIDsChanges(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addVendor(sticky())
	g := w.startGateway()
	first := g.openPlain(",session=a,strict=true").seenAs()
	w.put(w.fleet.Get(key("vendor")), func(p *fleet.Proxy) {
		p.Rotating = fleet.RotatingSpec(sticky())
		p.Rotating.IDs = rotating.Words(6, 10)
	})

	var next string
	eventually.True(t, "the change has arrived", func() bool {
		next = g.openPlain(",session=a,strict=true").seenAs()
		return next != first
	})
	w.want("the session", next, "503 session_lost")
}

func TestVendor_AnEndpointThatRotatesByItselfHasNoSessionsAndNoCooldowns(t *testing.T) {
	w := newWeb(t, blockAfter(3))
	w.addVendor(&v1alpha1.Rotating{})
	g := w.startInspector()
	w.want("a session", g.openPlain(",session=a").seenAs(), "503 no_match")
	w.ban("vendor", "shop.test")
	if got := g.crawler("").crawl(40, numbered); got[http.StatusOK] != 40 {
		t.Errorf("the responses are %v", got)
	}
	w.wantNoBan(40)
}

func TestVendor_ANewSessionDoesNotLeaveItsProxyForOneThatKeepsNoSessions(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusInternalServerError, http.StatusServiceUnavailable, http.StatusForbidden} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.earlier == 0 {
					rw.WriteHeader(status)
				}
				echoExit(rw, v)
			})
			w.addExit("fixed")

			v := w.addVendor(&v1alpha1.Rotating{})
			got := w.startInspector().crawler(",session=cart,wait=10").get("http://shop.test/item")
			if got.StatusCode != http.StatusOK || got.body != "fixed" || len(v.connections()) > 0 {
				t.Errorf("got %s from %q, and the vendor had %d connections",
					got.Status, got.body, len(v.connections()))
			}
		})
	}
}
