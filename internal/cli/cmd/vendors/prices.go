package vendors

import (
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// storedPrices returns the flags that lead to the tier and the price of p, which can be nil. A tier
// that follows from the price counts as not given, so that it also follows a new price.
func storedPrices(p *v1alpha1.Proxy) pricing.Flags {
	if p == nil {
		return pricing.Flags{}
	}

	price := ptr.Deref(p.Spec.Price, v1alpha1.Price{})
	stored := pricing.Flags{PerGB: price.PerGB, PerHour: price.PerHour, PerRequest: price.PerRequest}
	if p.Spec.Tier != stored.SpecTier() {
		stored.Tier = new(p.Spec.Tier)
	}
	return stored
}

// setPrices gives wanted its tier and prices, and checks the flags that depend on them. It keeps
// those of before that have no flag, because losing one would cost money unnoticed. before can be nil.
func (o *CreateOptions) setPrices(wanted *vendor, before *v1alpha1.Proxy) error {
	prices := o.prices.Or(storedPrices(before))
	base, _ := presetNamed(o.preset) // Without --preset, it is empty.
	switch {
	case base.BillsRequests && prices.PerRequest == "":
		return exit.Usagef("--preset %s needs --price-per-request, because that vendor bills each request, "+
			"and the gateway would otherwise use it like a free proxy", base.Name)
	case wanted.check != nil && wanted.check.Scheme == "https" && prices.BillsRequests():
		return exit.Usagef("--check-url must begin with http:// if there is a --price-per-request, because such a vendor takes no tunnel")
	case o.limit.MaxCost != "" && !prices.Metered():
		return exit.Usagef("--budget %s is a cost, so it needs --price-per-gb or --price-per-request; "+
			"to limit the volume instead, use a size, as in 50G/month", &o.limit)
	}

	wanted.prices = prices
	wanted.proxy.Spec.Tier = prices.SpecTier()
	wanted.proxy.Spec.Price = prices.SpecPrice()
	return nil
}
