package compat

import (
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// The sample has proxies that state no country, and two whose stated country differs from the
// observed one.
func TestObservedCountry_SelectsBeforeTheFirstProbeAfterAnUpgrade(t *testing.T) {
	const sample = release("testdata/stored/056d6092")
	store := fleet.NewStore()

	var german []string
	for _, stored := range decode[[]v1alpha1.Proxy](t, sample.file("proxies.yaml")) {
		p := fleet.FromObject(&stored, nil)
		key, verdict := p.Key, p.Reported
		store.Apply(p)
		store.SetVerdict(key, verdict)

		if store.Get(key).Passes(policy.Filter{Selector: map[string]string{policy.Country: "de"}}) {
			german = append(german, stored.Name)
		}
	}

	if want := []string{"berlin", "bonn", "states-de"}; !slices.Equal(german, want) {
		t.Errorf("country=de selects %v, want %v", german, want)
	}
}
