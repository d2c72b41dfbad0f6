package policy

import (
	"slices"
	"testing"
	"time"
)

// The gateway's tests run one table of whole requests against both the gateway and the ledger.
// These cover the rules alone.

func TestTarget_NamesItsHostsAndTheirParentDomains(t *testing.T) {
	for target, want := range map[Target][]string{
		{}:                         {""},
		{Host: "www.shop.example"}: {"", "www.shop.example", "shop.example", "example"},
		{Host: "cdn1.test", Site: "shop.example"}: {"", "cdn1.test", "test", "shop.example", "example"},
		{Host: "1.shop.b2"}:                       {"", "1.shop.b2", "shop.b2", "b2"},
		{Host: "203.0.113.7"}:                     {"", "203.0.113.7"},
		{Host: "2001:db8::1"}:                     {"", "2001:db8::1"},
	} {
		if got := slices.Collect(target.Names()); !slices.Equal(got, want) {
			t.Errorf("%+v: got %q, want %q", target, got, want)
		}
		if !target.CoveredBy(want[len(want)-1]) || target.CoveredBy("hop.example") {
			t.Errorf("%+v: CoveredBy disagrees with Names", target)
		}
	}
}

func TestCooldown_AnEndedBanDoesNotCount(t *testing.T) {
	now := time.Unix(1000, 0)
	ended, limit, ban := Cooldown{now, true}, Cooldown{now.Add(time.Hour), false}, Cooldown{now.Add(time.Minute), true}
	sum := Cooldown{}.Add(ended, now)
	if sum.Active() {
		t.Errorf("an ended cooldown gives %+v", sum)
	}
	if sum = sum.Add(limit, now); sum != limit {
		t.Errorf("a rate limit after an ended ban gives %+v", sum)
	}
	if sum = sum.Add(ban, now); sum != (Cooldown{limit.Until, true}) {
		t.Errorf("a short ban within a long rate limit gives %+v", sum)
	}
}

func TestExit_WhoMayUseIt(t *testing.T) {
	soon, late := time.Unix(1000, 0), time.Unix(2000, 0)
	type verdict struct {
		status              Status
		session, connection bool
	}

	for name, c := range map[string]struct {
		exit Exit
		want verdict
	}{
		"free":     {Exit{Available: true, Serving: true}, verdict{Status{}, true, true}},
		"cordoned": {Exit{Serving: true}, verdict{Status{Hindrance: Unavailable}, true, true}},
		"draining": {Exit{}, verdict{Status{Hindrance: Unavailable}, false, true}},
		"full": {
			Exit{Available: true, Serving: true, Full: true, FreeAt: soon},
			verdict{Status{Full, soon}, true, true},
		},
		"failed": {Exit{Available: true, Serving: true, Failed: true}, verdict{Status{}, false, true}},
		"rate limited": {
			Exit{Available: true, Serving: true, Cooldown: Cooldown{Until: soon}},
			verdict{Status{Cooling, soon}, false, true},
		},
		"banned, then full": {
			Exit{Available: true, Full: true, FreeAt: late, Cooldown: Cooldown{soon, true}},
			verdict{Status{Cooling, late}, false, false},
		},
	} {
		if got := (verdict{c.exit.Status(), c.exit.KeepsSession(), c.exit.KeepsConnection()}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestPrefer_OrdersByLoadThenPreferenceThenName(t *testing.T) {
	for prefer, ranks := range map[Prefer][]Rank{
		PreferLatency: {
			{Latency: 1, LastUse: 9, Name: "z"},
			{Latency: 2, Name: "a", Namespace: "y"},
			{Latency: 2, Name: "a", Namespace: "z"},
			{Latency: 2, Name: "b"},
			{},
			{Load: 1, Latency: 1},
		},
		PreferRotation: {{Latency: 9, Name: "z"}, {LastUse: 1, Latency: 1}, {LastUse: 2}, {Load: 1}},
	} {
		for i := range ranks {
			for j := i + 1; j < len(ranks); j++ {
				if prefer.Compare(&ranks[i], &ranks[j]) >= 0 || prefer.Compare(&ranks[j], &ranks[i]) <= 0 {
					t.Errorf("by %s, %+v must come before %+v", prefer, ranks[i], ranks[j])
				}
			}
		}
	}
}
