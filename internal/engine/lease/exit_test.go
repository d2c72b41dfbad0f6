package lease

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func exitAt(address string) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) { p.ExitAddress = address }
}

func password(text string) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) {
		p.Credentials = &credentials{Username: "u", Password: text, Revision: p.UID + text}
	}
}

func everyProxy(*fleet.Proxy) bool { return true }

func TestReport_LateReportReachesASuccessorWithTheSameExit(t *testing.T) {
	f := newFixture(t)
	f.put("a", exitAt("198.51.100.1"))
	l := f.acquire(t, ask("shop.example"))
	f.put("a", func(p *fleet.Proxy) { p.Endpoint.Host, p.Provisioned = "", false })
	f.ledger.Live()
	f.put("a", attempt(2), exitAt("198.51.100.1"))
	f.report(t, l, "")
	f.refused(t, ask("shop.example"))
	f.put("a", attempt(3), exitAt("198.51.100.2"))
	f.acquire(t, ask("shop.example"))
}

func TestReport_ExitCooldownStaysInItsNamespace(t *testing.T) {
	f := newFixture(t)
	f.put("a", external("vendor.test"), exitAt("198.51.100.1"))
	f.report(t, f.acquire(t, ask("shop.example")), "")
	f.put("b", external("vendor.test"), exitAt("198.51.100.1"))
	f.refused(t, ask("shop.example"))
	f.put("c", external("vendor.test"), exitAt("198.51.100.1"), func(p *fleet.Proxy) { p.Key.Namespace = "other" })
	other := f.fleet.List("other", nil)[0]
	f.fleet.SetVerdict(other.Key, fleet.Verdict{Subject: other.Subject(), Health: fleet.Healthy})
	f.acquire(t, ask("shop.example"))
}

func TestReport_OneExitOfManyProxies(t *testing.T) {
	f := newFixture(t)
	const n = 3 * maxSkipped
	for i := range n {
		f.put(fmt.Sprint("nat", i), exitAt("198.51.100.1"))
	}
	f.report(t, f.acquire(t, ask("shop.example")), "")
	if got := f.refused(t, ask("shop.example")); got.InCooldown != n {
		t.Errorf("got %+v, want %d in cooldown", got, n)
	}

	f.put("other", exitAt("198.51.100.2"))
	if got := f.acquire(t, ask("shop.example")).Proxy.Key.Name; got != "other" {
		t.Errorf("leased %s", got)
	}
}

func TestWaiters_AreServedWhenAProxyMovesToAnotherExit(t *testing.T) {
	f := newFixture(t)
	key := f.put("a", exitAt("198.51.100.1"))
	f.put("b", exitAt("198.51.100.1"))
	wantErr(t, "ReportProxy",
		f.ledger.ReportProxy(context.Background(), key, Report{Result: ResultBanned, Target: "shop.example"}),
		nil)

	granted := make(chan Lease, 1)
	go func() {
		req := ask("shop.example")
		req.Wait = time.Minute
		l, _ := f.ledger.Acquire(t.Context(), req)
		granted <- l
	}()

	eventually.True(t, "the request waits", func() bool { return f.ledger.Waiting() == 1 })
	f.put("b", exitAt("198.51.100.2"))
	f.ledger.Live()
	if got := eventually.Receive(t, "the lease", granted); got.Proxy == nil || got.Proxy.Key.Name != "b" {
		t.Errorf("got %+v, want a lease on b", got)
	}
}

func TestWaiters_AreServedByAProxyWhoseCountryIsObserved(t *testing.T) {
	f := newFixture(t)
	f.put("stated", cordoned)
	f.put("observed", func(p *fleet.Proxy) { p.Attributes, p.Probe.ObserveExit = nil, true })
	granted := make(chan Lease, 1)
	go func() {
		req := ask("")
		req.Selector, req.Wait = map[string]string{"country": "de"}, time.Minute
		l, _ := f.ledger.Acquire(t.Context(), req)
		granted <- l
	}()
	eventually.True(t, "the request waits", func() bool { return f.ledger.Waiting() == 1 })

	f.fleet.SetVerdict(name("observed"), fleet.Verdict{
		Subject: f.fleet.Get(name("observed")).Subject(), Health: fleet.Healthy, Country: "de",
	})
	f.ledger.Live()
	if got := eventually.Receive(t, "the lease", granted); got.Proxy == nil || got.Proxy.Key.Name != "observed" {
		t.Errorf("got %+v, want a lease on observed", got)
	}
}

// cooldownModel states the rules directly: a report marks the proxy, its exit address, and its
// endpoint with credentials.
type cooldownModel map[[2]string]time.Time

func identities(p *fleet.Proxy) []string {
	ids := []string{fmt.Sprint(p.LeaseKey())}
	if p.ExitAddress != "" {
		ids = append(ids, p.ExitAddress)
	}
	if p.Provider == "" {
		ids = append(ids, p.Endpoint.Host+p.Credentials.Password)
	}
	return ids
}

func (m cooldownModel) until(p *fleet.Proxy, target string) (until time.Time) {
	for _, id := range identities(p) {
		if at := m[[2]string{id, target}]; at.After(until) {
			until = at
		}
	}
	return until
}

func (m cooldownModel) clear(ids []string, target string) {
	maps.DeleteFunc(m, func(k [2]string, _ time.Time) bool {
		return slices.Contains(ids, k[0]) && (target == "" || k[1] == target)
	})
}

func TestCooldowns_AgreeWithAModel(t *testing.T) {
	targets := []string{"", "a.example", "b.example", "www.a.example"}
	rapid.Check(t, func(t *rapid.T) {
		f, model := newFixture(t, func(o *Options) { o.MaxCooldown = time.Hour }), cooldownModel{}
		oneOf := func(values ...string) string { return rapid.SampledFrom(values).Draw(t, "value") }
		some := func() *fleet.Proxy {
			p := f.fleet.Get(name(oneOf("p", "q", "r")))
			if p == nil {
				t.Skip("this step needs a proxy; rapid draws another")
			}
			return p
		}
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				n, kind := oneOf("p", "q", "r"), attempt(rapid.Int64Range(1, 2).Draw(t, "attempt"))
				if host := oneOf("", "v.test", "w.test"); host != "" {
					kind = external(host)
				}

				old, exit := f.fleet.Get(name(n)), oneOf("", "198.51.100.1", "198.51.100.2")
				if key := f.put(n, kind, exitAt(exit), func(p *fleet.Proxy) {
					if password("x")(p); p.Key.Name == "r" {
						password("y")(p)
					}
				}); old != nil && old.LeaseKey() != key {
					model.clear(identities(old)[:1], "")
				}
			},
			"remove": func(*rapid.T) {
				p := some()
				f.fleet.Remove(p.Key, p.UID)
				model.clear(identities(p)[:1], "")
			},
			"report": func(t *rapid.T) {
				p, target := some(), oneOf(targets...)
				d := rapid.SampledFrom([]time.Duration{time.Minute, time.Hour, 2 * time.Hour}).Draw(t, "cooldown")
				wantErr(t, "ReportProxy", f.ledger.ReportProxy(context.Background(), p.LeaseKey(), Report{
					Result: ResultBanned, Target: target, Cooldown: d,
				}), nil)

				for _, id := range identities(p) {
					if k, until := [2]string{id, target}, f.clock.Now().Add(min(d, time.Hour)); until.After(model[k]) {
						model[k] = until
					}
				}
			},
			"clear": func(t *rapid.T) {
				p, target := some(), oneOf(targets...)
				wantErr(t, "ClearCooldowns", f.ledger.ClearCooldowns(context.Background(), p.LeaseKey(), target), nil)
				model.clear(identities(p), target)
			},
			"wait": func(t *rapid.T) {
				f.clock.Step(time.Duration(rapid.IntRange(1, 40).Draw(t, "minutes")) * time.Minute)
			},
			"": func(t *rapid.T) { model.check(t, f, targets) },
		})

		for _, p := range f.fleet.List("", nil) {
			f.fleet.Remove(p.Key, p.UID)
		}
		f.clock.Step(time.Hour)
		if f.ledger.Live(); len(f.ledger.roster.exits)+
			len(f.ledger.cooldowns.byTarget)+f.ledger.cooldowns.byEnd.Len() > 0 {
			t.Errorf("%d exits and %d cooldowns are left", len(f.ledger.roster.exits), f.ledger.cooldowns.byEnd.Len())
		}
	})
}

// check compares the list, the count and the grants with the model.
func (m cooldownModel) check(t *rapid.T, f *fixture, targets []string) {
	now, proxies := f.clock.Now(), f.fleet.List("", nil)
	var want, got []ProxyCooldown
	for _, p := range proxies {
		for _, target := range targets {
			if until := m.until(p, target); until.After(now) {
				want = append(want, ProxyCooldown{p, target, ResultBanned, until})
			}
		}
	}

	for q := (CooldownQuery{Keep: everyProxy, Limit: 2}); ; {
		page, more := f.ledger.Cooldowns(q)
		if got = append(got, page...); !more {
			break
		}
		q.AfterProxy, q.AfterTarget = page[1].Proxy.Key, page[1].Target
	}

	if !slices.Equal(got, want) || f.ledger.Stats().Cooldowns != len(want) {
		t.Fatalf("listed %+v and counted %d, want %+v", got, f.ledger.Stats().Cooldowns, want)
	}

	for _, target := range targets {
		free := slices.DeleteFunc(slices.Clone(proxies), func(p *fleet.Proxy) bool {
			return m.until(p, "").After(now) || m.until(p, target).After(now) ||
				m.until(p, strings.TrimPrefix(target, "www.")).After(now)
		})
		if len(free) == 0 {
			if refused := f.refused(t, ask(target)); refused.InCooldown != len(proxies) {
				t.Fatalf("for %q: %+v, want %d in cooldown", target, refused, len(proxies))
			}
			continue
		}

		l, err := f.ledger.Acquire(context.Background(), ask(target))
		if err != nil || !slices.Contains(free, l.Proxy) {
			t.Fatalf("for %q: got %+v, %v; want one of %d free proxies", target, l.Proxy, err, len(free))
		}
		wantErr(t, "Release", f.ledger.Release(l.ID, l.Principal), nil)
	}
}
