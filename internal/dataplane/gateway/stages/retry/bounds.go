package retry

import (
	"math"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// bound is a limit on one sort of a request's tries, or a set of such limits.
type bound uint32

const (
	// countedTries are the tries that the URL may have caused. The Site's maxTries bounds them.
	countedTries bound = 1 << iota
	// earlyTries would be countedTries, but came before the site had ever worked. They say nothing
	// about the URL, so they are refunded once it has.
	earlyTries
	// statedTries may have reached the site, and have got no verdict. With the rejections in
	// State.unexplained, they count against a maxTries that the user has stated. For such a limit, it
	// is not enough that the exit is the likely cause.
	statedTries
	// paidTries were sent at a price per request, even if the vendor has billed nothing. They leave out
	// those that met the vendor's own limit. A vendor can return a block page and still bill it.
	paidTries

	// freeTries are the rejections that the exit or the login has or may have caused.
	freeTries
	// chanceTries were retried as random rejections, after the verdict blocks.Occasional.
	chanceTries
	// forbiddenTries have got the verdict blocks.Forbidden. The second try gets past a random 403.
	forbiddenTries
	// tierTries are the rejections that the URL may have caused, since they last moved the request up.
	tierTries
	// exploringTries were followed by an exit that the site had not seen. If it accepts a fifth of a
	// list, 20 of them find a working exit for 99 requests in 100.
	exploringTries
	// quickTries are those of a brief effort in the current tier (briefLimit).
	quickTries
	// errorPages are the responses in a row that may be a proxy's own error page.
	errorPages
	// unansweredTries were sent, got no response, and were taken for random failures.
	unansweredTries
	// brokenTries have an incomplete body, and were taken for random failures.
	brokenTries
	// staleConnections may have failed because of their connection, such as one that was closed while
	// idle. A URL that drops its connection looks the same, so the request reuses none afterwards.
	staleConnections

	// failedExits are the failures that no bound below covers.
	failedExits
	// unservedIDs are the IDs of a rotating proxy for which the vendor had no exit.
	unservedIDs
	// unroutableExits have no route to the site.
	unroutableExits
	// randomFailures are those that working proxies have now and then. Even if every second try fails,
	// only one request in 256 has eight in a row.
	randomFailures
	// repeatedConnections are the other failures after which the request has kept its exit.
	repeatedConnections
	// cutTries were ended by the gateway itself.
	cutTries

	// usualTries count against the Site's maxTries.
	usualTries = countedTries | earlyTries
	// failedTries are the failures since the last response, apart from cutTries.
	failedTries = failedExits | unservedIDs | unroutableExits | randomFailures | repeatedConnections
)

// fixedLimits has the bounds that are the same for every request.
var fixedLimits = map[bound]int{
	paidTries: 2, staleConnections: 1, freeTries: 32, forbiddenTries: 2, exploringTries: 20,
	failedExits: 3, unservedIDs: 5, unroutableExits: 32, randomFailures: 8, cutTries: 3,
}

// left returns how many more tries the bound b allows. It is negative if b has been exceeded.
func (s *State) left(b bound) int {
	used := s.tries.used(b)
	switch b {
	case usualTries, errorPages:
		return s.MaxTries - used
	case unansweredTries, brokenTries:
		return s.MaxTries/2 - used
	case statedTries:
		if !s.StatesMaxTries {
			return math.MaxInt
		}
		return s.MaxTries - used - s.unexplained
	default:
		return fixedLimits[b] - used
	}
}

// spend counts the try of e against the Site's maxTries.
func (s *State) spend(e *Event) {
	if e.SiteHasWorked || e.Verdict == blocks.Forbidden || e.Verdict == blocks.Unknown {
		s.tries.charge(countedTries)
	} else {
		s.tries.charge(earlyTries)
	}
}

// spent returns how many tries count against the Site's maxTries, unless that is stated.
func (s *State) spent() int { return s.tries.used(usualTries) }
