package pace

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"

// scaling finds out whether more exits raise the rate of all exits together. Only the operator sees
// that total rate, and the result decides whether a pool grows.
type scaling struct {
	// exits is the number of exits at the start of the baseline, with which later total rates are
	// compared. The baseline lasts until the number of exits has grown by half.
	exits int
	// total is the highest rate of all exits together from before the number of exits grew by half.
	// Later total rates are compared with it.
	total float64
	// notPerAddress says that additional exits have not raised the total rate, so the site's limit
	// is not per address.
	notPerAddress bool
}

// compare takes the number of exits and their total rate after a rate-limit hit, and compares them
// with earlier values to find out whether more exits have raised the total rate.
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

// maxLimitedExits is the most exits that a learned rate lists individually. If more exits meet the
// limit, the rate applies to all exits.
const maxLimitedExits = 256

// reach says which exits a learned rate applies to. A rate applies only to the exits for which
// there is evidence of a limit, and the gateways judge that evidence.
type reach struct {
	all bool
	// limited holds the IDs of the exits and rotating proxies that have hit the site's rate limit.
	limited map[string]bool
	// lagging says that these exits get clearly fewer pages than the others, so that their rate
	// must not be extended to those.
	lagging bool
}

// hasFasterExitsThan reports whether l is the limit of a lagging exit, and the rate also applies to
// exits that get more.
func (r *reach) hasFasterExitsThan(l gatewayapi.Limit) bool {
	hasOthers := r.all || len(r.limited) > 1 || len(r.limited) == 1 && !r.limited[l.Exit]
	return l.Lagging && hasOthers && !r.lagging
}

// hasOnlySlowerExitsThan reports whether the rate is that of lagging exits, and l shows a limit of
// exits that get more.
func (r *reach) hasOnlySlowerExitsThan(l gatewayapi.Limit) bool {
	return r.lagging && !l.Lagging && !l.Isolated && !r.covers(l.Exit, "")
}

// addLimit extends the rate to the exits that have met l.
func (r *reach) addLimit(l gatewayapi.Limit) {
	r.lagging = r.lagging || l.Lagging
	r.add(l.Exit)
}

// add extends the rate to the exit that gatewayapi.Limit.Exit names. An empty name extends it to
// all exits.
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

// covers reports whether the learned rate applies to exit. vendor is the ID of the exit's rotating
// proxy, or empty, as in gatewayapi.Line.
func (r *reach) covers(exit, vendor string) bool {
	return r.all || r.limited[exit] || r.limited[vendor]
}
