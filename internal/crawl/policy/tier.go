package policy

// Tier orders proxies by what they cost. A request gets the lowest tier that has a usable proxy.
type Tier uint8

// TopTier is the highest tier.
const TopTier Tier = 9

// Tiers is a set of tiers.
type Tiers uint16

// AllTiers has every tier.
const AllTiers Tiers = 1<<(TopTier+1) - 1

// Only returns the set that contains only the tier t.
func Only(t Tier) Tiers { return 1 << t }

// Below returns the tiers that are lower than t.
func Below(t Tier) Tiers { return (1<<t - 1) & AllTiers }

// Above returns the tiers that are higher than t.
func Above(t Tier) Tiers { return AllTiers &^ (1<<t | Below(t)) }

// Has reports whether t is in the set.
func (ts Tiers) Has(t Tier) bool { return ts&(1<<t) != 0 }

// Bar keeps a request from some proxies, because of what they cost. A limit on the tier and a
// Budget are both expressed as a Bar.
type Bar struct {
	// Namespace is the namespace of the proxies that the bar excludes. Empty means all namespaces.
	Namespace string `json:"namespace,omitzero"`
	// Selector holds the attributes that a proxy must all have to be excluded.
	Selector map[string]string `json:"selector,omitempty"`
	Tiers    Tiers             `json:"tiers"`
}

// Applies reports whether b keeps a request from a proxy with that namespace, those attributes and
// that tier.
func (b *Bar) Applies(namespace string, attributes map[string]string, tier Tier) bool {
	return b.Tiers.Has(tier) && (b.Namespace == "" || b.Namespace == namespace) &&
		Filter{Selector: b.Selector}.Matches(namespace, attributes, nil, "")
}

// Bars holds all the rules that exclude proxies from one request because of their cost. It does not
// change once it is shared.
type Bars []Bar

// Allow reports whether no bar applies to a proxy with that namespace, those attributes and that tier.
func (bs Bars) Allow(namespace string, attributes map[string]string, tier Tier) bool {
	for i := range bs {
		if bs[i].Applies(namespace, attributes, tier) {
			return false
		}
	}
	return true
}
