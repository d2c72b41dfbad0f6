package manifest

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// proxySpec returns the spec of a Proxy or of a pool's template, and nil for other kinds.
func proxySpec(o *unstructured.Unstructured) map[string]any {
	spec := child(o.Object, "spec")
	switch o.GetKind() {
	case kindProxy:
		return spec
	case v1alpha1.KindProxyPool:
		return child(child(spec, "template"), "spec")
	}
	return nil
}

// fillTier gives an object that states no tier the one that the flags derive from its price.
func (o *Object) fillTier() {
	spec := proxySpec(o.Unstructured)
	if _, stated := spec["tier"]; stated || o.Row {
		return
	}

	perGB, _ := child(spec, "price")["perGB"].(string)
	perRequest, _ := child(spec, "price")["perRequest"].(string)
	prices := pricing.Flags{PerGB: v1alpha1.Amount(perGB), PerRequest: v1alpha1.Amount(perRequest)}
	if tier := prices.SpecTier(); tier > 0 {
		spec["tier"] = int64(tier)
		o.tierIsFilled = true
	}
}

// keepingTierOf returns o with the tier of the stored object in place of one that fillTier has
// set, so that applying a file again moves no traffic.
func (o Object) keepingTierOf(stored *unstructured.Unstructured) *unstructured.Unstructured {
	if !o.tierIsFilled {
		return o.Unstructured
	}

	result := o.DeepCopy()
	if tier, found := proxySpec(stored)["tier"]; found {
		proxySpec(result)["tier"] = tier
	} else {
		delete(proxySpec(result), "tier")
	}
	return result
}
