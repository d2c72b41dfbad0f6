package lease

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// scan picks as naively as possible: it looks at every proxy of the fleet.
func scan(f *fixture, q Query, bars policy.Bars) (best *fleet.Proxy, refused NoMatchError) {
	l, now := f.ledger, f.clock.Now()
	var first *seat
	for _, p := range f.fleet.Select("", nil) {
		if (len(q.Namespaces) > 0 && !slices.Contains(q.Namespaces, p.Key.Namespace)) ||
			!p.Matches(q.Selector) || !p.Clears(bars) {
			continue
		}

		refused.Considered++
		a := l.roster.accounts[p.LeaseKey()]
		s := &seat{proxy: p, account: a}
		state := policy.Exit{
			Available: p.Withheld() == fleet.WithheldNot && !s.withdrawn(),
			Cooldown:  s.cooldownFor(policy.Target{Host: q.Target}, now),
		}
		if state.Available && a != nil && a.full(p.Cap) {
			oldest, _ := a.held.first()
			state.Full, state.FreeAt = true, oldest.expires
		}

		status := state.Status()
		switch status.Hindrance {
		case policy.Free:
			if first == nil || q.Prefer.Compare(new(s.rank()), new(first.rank())) < 0 {
				first = s
			}
			continue
		case policy.Full:
			refused.AtCapacity++
		case policy.Cooling:
			refused.InCooldown++
		case policy.Unavailable:
			refused.Unhealthy++
		}

		if !status.FreeAt.IsZero() && (refused.FreeAt.IsZero() || status.FreeAt.Before(refused.FreeAt)) {
			refused.FreeAt = status.FreeAt
		}
	}

	if first != nil {
		best = first.proxy
	}
	return best, refused
}

// Whatever happened before, a pick from the rankings agrees with a scan of every proxy: in the
// order, and in the counts and the time of a refusal.
func TestRankingsAgreeWithAScanOfAllProxies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := newFixture(t)
		limits := picker.DefaultLimits()
		limits.LogLength = rapid.SampledFrom([]int{1, 64, limits.LogLength}).Draw(t, "log")
		limits.Members = rapid.SampledFrom([]int{0, limits.Members}).Draw(t, "floor")
		if rapid.Bool().Draw(t, "poor") {
			limits.FreeEffort, limits.EffortPerPick = 0, rapid.IntRange(0, 10).Draw(t, "saves")
		}

		f.ledger.roster.picker = f.ledger.roster.newPicker(limits)
		names := make([]string, 40)
		for i := range names {
			names[i] = fmt.Sprintf("p%02d", i)
			if i < 25 {
				f.put(names[i], withCap(int32(i%3)))
			}
		}

		anyName := rapid.SampledFrom(names)
		targets := rapid.SampledFrom([]string{"", "x.example", "www.x.example", "y.example"})
		countries := rapid.SampledFrom([]string{"de", "fr"})
		covering := func(country string) policy.Bar {
			return policy.Bar{Namespace: "ns", Selector: map[string]string{"country": country}, Tiers: policy.AllTiers}
		}
		anyBars := rapid.SampledFrom([]policy.Bars{
			nil, nil, nil, {{Tiers: policy.Above(0)}}, {{Tiers: policy.Below(1)}},
			{{Namespace: "other", Tiers: policy.Above(0)}},
			{covering("de")}, {covering("fr")}, {covering("de"), {Tiers: policy.Above(1)}},
		})

		put := func(t *rapid.T) {
			n := anyName.Draw(t, "name")
			f.put(n, withCap(int32(rapid.IntRange(0, 2).Draw(t, "cap"))), func(p *fleet.Proxy) {
				p.Attributes = map[string]string{
					"country": countries.Draw(t, "country"),
					"tier":    rapid.SampledFrom([]string{"a", "b"}).Draw(t, "tier"),
				}
				p.Tier = policy.Tier(rapid.IntRange(0, 2).Draw(t, "tier number"))
				p.Attempt = int64(rapid.IntRange(1, 2).Draw(t, "attempt"))
				p.Cordoned = rapid.IntRange(0, 9).Draw(t, "cordoned") == 0
			})
		}

		var held []Lease
		aLease := func(t *rapid.T) (Lease, bool) {
			if len(held) == 0 {
				return Lease{}, false
			}
			return rapid.SampledFrom(held).Draw(t, "lease"), true
		}

		acquire := func(t *rapid.T) {
			q := Query{
				Namespaces: rapid.SampledFrom([][]string{nil, {"ns"}, {"other"}, {"other", "ns"}}).Draw(t,
					"namespaces"), Target: targets.Draw(t, "target"),
				Prefer: rapid.SampledFrom([]Prefer{PreferLatency, PreferRotation}).Draw(t, "prefer"),
			}
			if rapid.Bool().Draw(t, "select") {
				q.Selector = map[string]string{"country": countries.Draw(t, "country")}
			}

			f.ledger.Live()
			bars := anyBars.Draw(t, "bars")
			want, refusal := scan(f, q, bars)
			unbarred, without := scan(f, q, nil)
			refusal.Barred = unbarred != nil || refusal.Considered == 0 && without.Considered > 0
			l, err := f.ledger.Acquire(context.Background(), Request{
				Query: q, Bars: bars, Principal: "crawler",
				TTL: time.Duration(rapid.IntRange(1, 90).Draw(t, "ttl")) * time.Second,
			})

			var refused *NoMatchError
			if errors.As(err, &refused) {
				refused.CountryHint = "" // It does not come from the rankings.
			}

			switch {
			case err == nil && want == nil:
				t.Fatalf("%+v: leased %s, want a refusal", q, l.Proxy.Key)
			case err == nil && l.Proxy != want:
				t.Fatalf("%+v: leased %s, want %s", q, l.Proxy.Key, want.Key)
			case err == nil:
				held = append(held, l)
			case refused == nil || want != nil || *refused != refusal:
				t.Fatalf("%+v: %v (%+v), want %v or %+v", q, err, refused, want, refusal)
			}
		}

		t.Repeat(map[string]func(*rapid.T){
			"acquire": acquire, "acquire 2": acquire, "acquire 3": acquire,
			"put": put, "put 2": put,
			"verdict": func(t *rapid.T) {
				if n := anyName.Draw(t, "name"); f.fleet.Get(name(n)) != nil {
					if rapid.IntRange(0, 3).Draw(t, "ill") == 0 {
						f.unhealthy(n)
					} else {
						f.latency(n, time.Duration(rapid.IntRange(0, 5).Draw(t, "latency"))*time.Millisecond)
					}
				}
			},
			"remove": func(t *rapid.T) { n := anyName.Draw(t, "name"); f.fleet.Remove(name(n), "uid-"+n) },
			"release": func(t *rapid.T) {
				if l, ok := aLease(t); ok {
					wantErr(t, "Release", f.ledger.Release(l.ID, l.Principal), nil)
				}
			},
			"renew": func(t *rapid.T) {
				if l, ok := aLease(t); ok {
					_, _ = f.ledger.Renew(context.Background(), l.ID, l.Principal,
						time.Duration(rapid.IntRange(1, 90).Draw(t, "ttl"))*time.Second)
				}
			},
			"ban": func(t *rapid.T) {
				if l, ok := aLease(t); ok {
					_ = f.ledger.Report(context.Background(), l.ID, Report{
						Principal: l.Principal, Result: ResultBanned, Target: targets.Draw(t, "target"),
					})
				}
			},
			"ban all": func(t *rapid.T) { // so many that the target gets a ranking of its own
				f.ledger.mu.Lock()
				defer f.ledger.mu.Unlock()

				now := f.ledger.begin()
				until := now.Add(time.Duration(rapid.IntRange(1, 600).Draw(t, "seconds")) * time.Second)
				target := targets.Draw(t, "target")
				for _, s := range maps.Clone(f.ledger.roster.seats) {
					f.ledger.roster.startCooldown(&f.ledger.roster.account(s.key).cooldowns,
						cooldownRequest{target: target, result: ResultBanned, until: until}, now)
				}
			},
			"clear": func(t *rapid.T) {
				if p := f.fleet.Get(name(anyName.Draw(t, "name"))); p != nil {
					wantErr(t, "ClearCooldowns",
						f.ledger.ClearCooldowns(context.Background(), p.LeaseKey(), targets.Draw(t, "target")),
						nil)
				}
			},
			"withdraw": func(t *rapid.T) {
				if p := f.fleet.Get(name(anyName.Draw(t, "name"))); p != nil {
					f.ledger.Withdraw(p.LeaseKey())
				}
			},
			"readmit": func(t *rapid.T) {
				if p := f.fleet.Get(name(anyName.Draw(t, "name"))); p != nil {
					f.ledger.Readmit(p.LeaseKey())
				}
			},
			"time": func(t *rapid.T) {
				f.clock.Step(time.Duration(rapid.IntRange(1, 60).Draw(t, "seconds")) * time.Second)
			},
			"renumber": func(*rapid.T) { f.ledger.Live(); f.ledger.roster.picker.Reset() },
			"":         func(t *rapid.T) { consistent(t, f.ledger) },
		})
	})
}

// consistent checks what ties the ledger's maps together.
func consistent(t *rapid.T, l *Ledger) {
	items := l.roster.picker.Items()
	if len(l.roster.seats) != len(l.roster.known) || len(l.roster.seats) != len(items) {
		t.Fatalf("%d seats, %d known, %d in the picker", len(l.roster.seats), len(l.roster.known), len(items))
	}

	for _, s := range l.roster.seats {
		if l.roster.known[s.key] != s || !slices.Contains(items, s) ||
			l.roster.accounts[s.key] != s.account || (s.account != nil && s.account.seat() != s) {
			t.Fatalf("the seat of %s is not tied in", s.proxy.Key)
		}
	}

	cold := 0
	for target, accounts := range l.cooldowns.byTarget {
		for a := range accounts {
			cold++
			if a.byTarget.get(target) == nil {
				t.Fatalf("%v does not cool for %q", a, target)
			}
		}
	}

	for _, c := range l.cooldowns.byEnd.entries {
		if c.item.target == "" {
			cold++
		}
	}

	if cold != l.cooldowns.byEnd.Len() {
		t.Fatalf("%d cooldowns by target, %d in all", cold, l.cooldowns.byEnd.Len())
	}
}

// Classes that come once and match much of a large fleet are served from the ranking of all.
func TestClassesThatComeAndGoAreNotRanked(t *testing.T) {
	f := newFixture(t)
	const asked = 100
	limits := picker.DefaultLimits()
	proxies := 3 * limits.FreeEffort
	for i := range proxies {
		f.put(fmt.Sprintf("p%05d", i), func(p *fleet.Proxy) {
			p.Attributes = map[string]string{}
			for k := range asked {
				p.Attributes[fmt.Sprint(k)] = fmt.Sprint((i >> (k % 6)) & 1)
			}
		})
	}

	for k := range asked {
		req := ask("")
		req.Selector = map[string]string{fmt.Sprint(k): "1"}
		if l := f.acquire(t, req); l.Proxy.Attributes[fmt.Sprint(k)] != "1" {
			t.Fatalf("request %d got a proxy that does not match", k)
		}
	}

	if n, most := f.ledger.roster.picker.Rankings(), 1+asked*limits.EffortPerPick/proxies; n > most {
		t.Errorf("%d rankings, want at most %d", n, most)
	}
}

func TestAcquire_ManySitesWithBansShareOneRanking(t *testing.T) {
	f := newFixture(t)
	const proxies, sites = 1009, 11
	for i := range proxies {
		f.put(fmt.Sprintf("p%05d", i))
	}

	banned := map[[2]string]bool{}
	for i := range 2 * maxSkipped * sites {
		site := fmt.Sprintf("site-%d.example", i%sites)
		l := f.acquire(t, ask(site))
		if banned[[2]string{site, l.Proxy.Key.Name}] {
			t.Fatalf("request %d got %s, which %s has banned", i, l.Proxy.Key.Name, site)
		}
		banned[[2]string{site, l.Proxy.Key.Name}] = true
		f.report(t, l, site)
	}

	if n := f.ledger.roster.picker.Rankings(); n != 1 {
		t.Errorf("got %d rankings, want 1", n)
	}
}
