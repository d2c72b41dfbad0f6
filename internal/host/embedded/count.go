package embedded

import (
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// CountProxies counts the proxies that match selector, those of them that work, and those whose
// first probe has not ended. The latter include the proxies whose country that probe will show.
func (in *Instance) CountProxies(selector map[string]string) (all, working, unchecked int) {
	// A proxy whose probe ends between the two readings of the fleet must not be counted twice.
	undecided := map[types.NamespacedName]bool{}
	for _, p := range in.withoutCountry(selector) {
		if isUnchecked(p) {
			undecided[p.Key] = true
		}
	}

	proxies := in.uncordoned(selector)
	for _, p := range proxies {
		delete(undecided, p.Key)
		if p.Withheld() == fleet.WithheldNot {
			working++
		} else if isUnchecked(p) {
			unchecked++
		}
	}
	return len(proxies) + len(undecided), working, unchecked + len(undecided)
}

func isUnchecked(p *fleet.Proxy) bool {
	return p.Failure() == (fleet.Failure{}) && p.Withheld() == fleet.WithheldUnprobed
}
