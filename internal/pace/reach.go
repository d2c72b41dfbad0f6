package pace

// maxLimitedExits bounds the exits that a rate applies to by name. Beyond that, it applies to all.
const maxLimitedExits = 256

// reach says which exits a learned rate applies to. A conclusion reaches only as far as its evidence, which the gateways weigh.
type reach struct {
	all bool
	// limited has the exits and rotating vendors that have met the limit.
	limited map[string]bool
}

// add takes gatewayapi.Limit.Exit.
func (r *reach) add(exit string) {
	switch {
	case r.all, exit == "", len(r.limited) == maxLimitedExits:
		*r = reach{all: true}
	case r.limited == nil:
		r.limited = map[string]bool{exit: true}
	default:
		r.limited[exit] = true
	}
}

// covers reports whether the rate applies to that exit. vendor is as in gatewayapi.Line.
func (r *reach) covers(exit, vendor string) bool {
	return r.all || r.limited[exit] || r.limited[vendor]
}
