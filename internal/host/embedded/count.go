package embedded

import "github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"

// CountProxies counts the proxies that match selector, those of them that work, and those whose
// first probe has not ended.
func (in *Instance) CountProxies(selector map[string]string) (all, working, unchecked int) {
	proxies := in.uncordoned(selector)
	for _, p := range proxies {
		if p.Withheld() == fleet.WithheldNot {
			working++
		} else if p.Failure() == (fleet.Failure{}) && p.Withheld() == fleet.WithheldUnprobed {
			unchecked++
		}
	}
	return len(proxies), working, unchecked
}
