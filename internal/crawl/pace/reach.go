package pace

// scaling finds out whether more exits raise the rate of all exits together. Only the operator sees that rate, and it decides whether a pool grows.
type scaling struct {
	// exits and total are from the incidents before the exits had grown by half.
	exits int
	total float64
	// notPerAddress says that the further exits have not helped.
	notPerAddress bool
}

// compare takes the exits and their joint rate after an incident.
func (s *scaling) compare(exits int, total float64) {
	switch {
	case s.exits == 0:
		*s = scaling{exits: exits, total: total}
	case 2*exits < 3*s.exits:
		s.total = max(s.total, total)
	case total < 1.1*s.total:
		s.notPerAddress = true
	case s.notPerAddress && total > 1.4*s.total:
		*s = scaling{exits: exits, total: total}
	}
}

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
