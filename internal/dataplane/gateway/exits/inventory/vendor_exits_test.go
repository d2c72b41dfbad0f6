package inventory_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

func (r *rig) keyOf(c *inventory.Client, site string) inventory.ReuseKey {
	return inventory.ReuseKeyOf(c, r.View.Proxy("vendor"), site)
}

func (r *rig) shopKey() inventory.ReuseKey { return r.keyOf(withoutSession(), "shop.test") }

// useExit returns a new exit of the principal team for www.shop.test, with one user.
func (r *rig) useExit(reuse inventory.ReuseKey) *inventory.VendorExit {
	e := r.Vendor.Make(&inventory.Order{
		Proxy: r.View.Proxy("vendor"), Principal: "team", Host: "www.shop.test", Reuse: reuse,
	}, r.now())
	r.Vendor.Use(e)
	return e
}

func (r *rig) idle(key inventory.ReuseKey) (names []string) {
	for _, e := range r.Vendor.Idle(key) {
		names = append(names, e.Name)
	}
	return names
}

func TestVendorExits_OfferIdleExitsOnlyForTheSameLoginSelectorAndSite(t *testing.T) {
	r := newRig(t)
	first, second := r.useExit(r.shopKey()), r.useExit(r.shopKey())
	r.want("idle while both are in use", r.idle(r.shopKey()))
	r.Vendor.Release(first, r.now())
	r.Vendor.Release(second, r.now())
	r.want("idle, with the latest first", r.idle(r.shopKey()), second.Name, first.Name)
	r.want("idle for another site", r.idle(r.keyOf(withoutSession(), "news.test")))
	r.want("idle for another selector", r.idle(r.keyOf(&inventory.Client{Selector: "country=de"}, "shop.test")))
	r.want("idle for another login", r.idle(r.keyOf(&inventory.Client{Password: gatewayapi.Digest{1}}, "shop.test")))
	r.Vendor.Use(second)
	r.want("idle after a reuse", r.idle(r.shopKey()), first.Name)
}

func TestVendorExits_ForgetAnExitThatMustNotBeReusedOnceItHasNoUser(t *testing.T) {
	spent := func(s gatewayapi.SpentExit) func(*rig, *inventory.VendorExit) {
		return func(r *rig, e *inventory.VendorExit) {
			notice := s
			if notice.Target == "" {
				notice.Name = e.Name
			}
			r.update(gatewayapi.Update{Spent: []gatewayapi.SpentExit{notice}})
		}
	}

	age := func(d time.Duration) func(*rig, *inventory.VendorExit) {
		return func(r *rig, _ *inventory.VendorExit) {
			r.clock.Step(d)
			r.Vendor.Sweep(r.now())
		}
	}

	renewAfter := func(d time.Duration) func(*rig, *inventory.VendorExit) {
		return func(r *rig, e *inventory.VendorExit) {
			e.KeepForReturn(r.now())
			r.Vendor.Renew(e, r.now().Add(d))
		}
	}
	for name, c := range map[string]struct {
		event     func(*rig, *inventory.VendorExit)
		forgotten bool
	}{
		"it is given up":                    {func(r *rig, e *inventory.VendorExit) { r.Vendor.GiveUp(e) }, true},
		"it has reached its maximum age":    {age(maxAge), true},
		"it is just below that age":         {age(maxAge - time.Second), false},
		"a redirect may still return to it": {renewAfter(time.Minute - time.Second), false},
		"it is renewed after that time":     {renewAfter(time.Minute), true},
		"its principal reports it":          {spent(gatewayapi.SpentExit{Principal: "team"}), true},
		"another principal reports it":      {spent(gatewayapi.SpentExit{Principal: "other"}), false},
		"its principal reports its site": {
			spent(gatewayapi.SpentExit{Principal: "team", Proxy: "vendor", Target: "shop.test"}), true,
		},
		"its principal reports another site": {
			spent(gatewayapi.SpentExit{Principal: "team", Proxy: "vendor", Target: "news.test"}), false,
		},
		"another principal reports its site": {
			spent(gatewayapi.SpentExit{Principal: "other", Proxy: "vendor", Target: "shop.test"}), false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			idle, used := r.useExit(r.shopKey()), r.useExit(r.shopKey())
			r.Vendor.Release(idle, r.now())
			made := r.now()
			c.event(r, idle)
			r.clock.SetTime(made)
			c.event(r, used)
			if r.Vendor.Find(used.Name) == nil {
				t.Error("an exit is forgotten while it is in use")
			}

			r.Vendor.Release(used, r.now())
			if c.forgotten {
				r.want("forgotten", r.forgotten, idle.Name, used.Name)
				r.want("idle", r.idle(r.shopKey()))
			} else {
				r.want("idle", r.idle(r.shopKey()), used.Name, idle.Name)
			}
		})
	}
}

func TestVendorExits_KeepNoExitThatNoOtherRequestMayHave(t *testing.T) {
	r := newRig(t)
	e := r.useExit(inventory.ReuseKey{})
	r.Vendor.Release(e, r.now())
	r.want("forgotten", r.forgotten, e.Name)
}

func TestVendorExits_ForgetTheOldestIdleExitOfAPrincipalThatHasTooMany(t *testing.T) {
	const maxIdle = 4096
	r := newRig(t)
	var names []string
	for range maxIdle + 1 {
		e := r.useExit(r.shopKey())
		r.Vendor.Release(e, r.now())
		names = append(names, e.Name)
	}
	r.want("forgotten", r.forgotten, names[0])
}

func TestVendorExits_TellTheOperatorOnceOfTheExitOfASessionThatIsGivenUp(t *testing.T) {
	r := newRig(t)
	resp := r.grantedWithID(maxAge)
	exit := r.accept(session("s"), resp).Exit
	r.Vendor.GiveUp(exit.Vendor)
	r.Vendor.GiveUp(exit.Vendor)
	r.Vendor.GiveUp(r.useExit(r.shopKey())) // the operator does not know the gateway's own exits

	r.Vendor.KeepGivenUp(r.Vendor.TakeGivenUp()) // the first report is lost
	want := []gatewayapi.SpentExit{{Name: resp.Exit.Name, Principal: "team"}}
	if got := r.Vendor.TakeGivenUp(); !slices.Equal(got, want) || len(r.reportDue) == 0 {
		t.Errorf("the report has %+v, want %+v in a prompt report", got, want)
	}
	if !r.View.CooldownFor(session("s"), exit, "any.test", r.now()).Active() {
		t.Error("the session can still use the exit")
	}
}

func TestVendorExits_KeepTheExitsThatAReportIsNotAbout(t *testing.T) {
	r := newRig(t)
	own, ofSession := r.useExit(r.shopKey()), r.accept(session("s"), r.grantedWithID(maxAge)).Exit
	r.update(gatewayapi.Update{
		Spent: []gatewayapi.SpentExit{{Principal: "team", Proxy: "another vendor", Target: "shop.test"}},
	})
	if !own.IsUsable() || r.View.CooldownFor(session("s"), ofSession, "shop.test", r.now()).Active() {
		t.Error("a report about another vendor has taken an exit out of use")
	}

	r.update(gatewayapi.Update{
		Spent: []gatewayapi.SpentExit{{Principal: "team", Proxy: "vendor", Target: policy.EveryTarget}},
	})
	if own.IsUsable() || !ofSession.Vendor.IsUsable() {
		t.Error("a report about all hosts does not leave exactly the exits of sessions to the operator")
	}
}

func TestVendorExits_KeepTheFirstReasonForGivingUpAnExit(t *testing.T) {
	r := newRig(t)
	e := r.useExit(r.shopKey())
	r.Vendor.GiveUp(e)
	r.Vendor.GiveUpAsBroken(e) // the ban has cut its other connections
	if e.IsBroken() || !e.WasGivenUp() {
		t.Error("a rejected exit counts as broken")
	}
}
