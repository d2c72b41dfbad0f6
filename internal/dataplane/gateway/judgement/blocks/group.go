package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// pausesToOpen is after how many pauses in a row, without a normal response, a group's circuit
	// breaker opens.
	pausesToOpen = 4
	// smallGroup is up to which size a group's circuit breaker never opens. The pauses of its few
	// members already keep the requests that test them rare enough.
	smallGroup = 5
	// quarantinedToBlock is how many exits in a row must be quarantined to block their group,
	// unless the group has fewer.
	quarantinedToBlock = 3
	// quarantinedToBlockWorkingGroup is how many exits in a row must be quarantined to block a
	// rotating vendor, or a group that has worked before.
	quarantinedToBlockWorkingGroup = 10
	// quarantinedToGiveUp is after how many quarantined exits the untried members of a blocked
	// group get no try any more. A bought list can be mostly unusable.
	quarantinedToGiveUp = 32
	// firstInterval is the time until the first trial request, which shows whether the site still
	// refuses a blocked group. Each further interval is twice as long, because each trial can cost
	// an exit.
	firstInterval = time.Minute
	// longestInterval bounds the time between two trial requests through a blocked group.
	longestInterval = time.Hour
	// retrialDelay is the wait after a trial request that has not shown whether the site still
	// refuses a blocked group, for example because the proxy was unreachable.
	retrialDelay = 5 * time.Second
	// newExitTime is how long a pool may take to start an exit. A VM can take minutes.
	newExitTime = 5 * time.Minute
)

// breakerPhase is the phase of a group's circuit breaker. No phase holds back an exit whose last
// request was served.
//
//	closed ── several exits paused in a row ──> open
//	closed or open ── several exits quarantined ──> blocked
//	open or blocked ── a normal response ──> closed
type breakerPhase uint8

const (
	// closed holds nothing back.
	closed breakerPhase = iota
	// open makes paused exits and a vendor's new IDs take turns to send one request that tests
	// whether the site accepts them again.
	open
	// blocked lets through only the first try of a member that has had none, and a periodic trial
	// request. If a site refuses a whole group, replacing its exits would only cost money.
	blocked
)

// breaker is the state machine of one group at one site.
type breaker struct {
	phase breakerPhase
	// since is when the phase began.
	since time.Time
	// until is when the next request may test whether the site accepts the group again.
	until time.Time
	// paused counts the exits that were paused since the last normal response.
	paused int
	// quarantinedInARow counts the exits that were quarantined since the last normal response.
	quarantinedInARow int
	// interval is the time between two trial requests through the blocked group. It is 0 before the
	// first.
	interval time.Duration
	// onTrial says that the periodic trial request through the blocked group is under way.
	onTrial bool
	// byVendor says that the group is blocked because its vendor has prohibited the site.
	byVendor bool
	// boughtAt is when an exit was last banned to see whether a new address helps.
	boughtAt time.Time
	// nextPurchase is when the next exit may be banned to see whether a new address helps.
	nextPurchase time.Time
}

type groupEvent uint8

const (
	memberServed groupEvent = iota
	memberPaused
	memberQuarantined
	// testSent means that a request tests whether the site accepts an exit again while the breaker
	// is open.
	testSent
	// trialBegun means that the periodic trial request through a blocked group has begun.
	trialBegun
	// trialFailed means that the site has refused the periodic trial request through a blocked group.
	trialFailed
	// trialEnded means that the trial request through a blocked group is over, perhaps without a result.
	trialEnded
	// trialBought means that a member was banned to see whether a new address helps.
	trialBought
	// newcomerRefused means that the site also refuses the exit that has replaced a member which
	// was banned to see whether a new address helps.
	newcomerRefused
	// prohibited means that the vendor does not allow the site. That rarely changes, so no request
	// waits for a trial request through the blocked group.
	prohibited
)

// next returns the state after e. quarantineLimit is how many exits must be quarantined to block
// the group. It changes nothing.
func (b breaker) next(e groupEvent, quarantineLimit int, now time.Time) breaker {
	switch e {
	case memberServed:
		return breaker{}
	case memberPaused:
		b.paused++
		if b.phase == closed && b.paused >= pausesToOpen {
			b.phase = open
			b.since = now
			b.until = now.Add(model.ShortestPause)
		}
	case memberQuarantined:
		b.quarantinedInARow++
		if b.phase != blocked && b.quarantinedInARow >= quarantineLimit {
			return b.block(max(b.interval, firstInterval), now)
		}
	case testSent:
		b.until = now.Add(min(max(now.Sub(b.since)/2, model.ShortestPause), model.QuietPause))
	case trialBegun:
		b.onTrial = true
	case trialFailed:
		b.byVendor = false
		b.onTrial = false
		b.interval = min(2*b.interval, longestInterval)
		b.until = now.Add(b.interval)
	case trialEnded:
		b.onTrial = false
		b.until = policy.Later(b.until, now.Add(retrialDelay))
	case trialBought:
		b.boughtAt = now
		b.nextPurchase = now.Add(max(b.interval, gatewayapi.TrialInterval))
	case newcomerRefused:
		if b.phase != blocked && !b.boughtAt.IsZero() {
			b.boughtAt = time.Time{}
			b.interval = backoff.Doubling{First: firstInterval, Limit: longestInterval}.Next(b.interval)
			b.nextPurchase = now.Add(b.interval)
		}
	case prohibited:
		b.byVendor = true
		return b.block(longestInterval, now)
	}
	return b
}

// awaitsNewExit reports whether a member was banned to see whether a new address helps, and its
// successor may still bring the answer.
func (b breaker) awaitsNewExit(now time.Time) bool {
	return !b.boughtAt.IsZero() && now.Sub(b.boughtAt) < newExitTime
}

func (b breaker) block(interval time.Duration, now time.Time) breaker {
	b.phase = blocked
	b.since = now
	b.interval = interval
	b.until = now.Add(interval)
	return b
}

// role is why a request goes through a blocked group.
type role uint8

const (
	noRole role = iota
	// newcomer is the one try that a blocked group allows through each member that has had none.
	newcomer
	// timedTrial is the one request that a blocked group lets through after each waiting interval.
	timedTrial
	// buyingTrial is a periodic trial request through a blocked group that bans its exit if it
	// fails, so that the pool buys a new one.
	buyingTrial
)

// group is what is known about the exits of one pool, list or vendor at one site.
type group struct {
	breaker
	name string
	// seen is the time of the group's last event.
	seen time.Time
	// served is when the last request was sent that has got a normal response, or zero.
	served time.Time
	// refusals counts the refusals since the last normal response.
	refusals int
	// frontPageRefused says that "/" was among those refusals, so that it is no use for testing an exit.
	frontPageRefused bool
	// wasPaused says that a member has been paused since the last normal response.
	wasPaused bool
	// tested is when a request last tested whether the site accepts a member again.
	tested     time.Time
	firstTries firstTries
	// quarantined has the IDs of the exits that were quarantined since the last page.
	quarantined map[string]struct{}
	// tried says that an exit was banned to see whether a new address helps, and that the result is
	// not known yet.
	tried bool
	// comparison holds back the purchases that would rest on the first pages of a new member.
	comparison comparison
	// limitedIDs counts the IDs of a rotating vendor that have met a limit.
	limitedIDs int
}

// forget drops all that is held against g.
func (g *group) forget() {
	*g = group{name: g.name, seen: g.seen, served: g.served, quarantined: map[string]struct{}{}}
}

func (g *group) hasWorked() bool { return !g.served.IsZero() }

// wasRefusedThroughout reports whether the group of e has never worked, and each of its members has
// been rejected.
func (g *group) wasRefusedThroughout(e Exit) bool {
	return !g.hasWorked() && e.GroupSize > smallGroup && g.firstTries.inARow >= e.GroupSize
}

// waitedForTrial returns for how long no gateway should have replaced an exit as a trial of a new
// address, if this gateway replaces another now. A trial before the group's last page does not
// count, because it may have helped.
func (g *group) waitedForTrial(now time.Time) time.Duration {
	return min(max(g.interval, firstInterval), now.Sub(g.served))
}

// quarantineLimit returns how many exits must be quarantined to block g, of which e is a member.
func (g *group) quarantineLimit(e Exit) int {
	switch {
	case e.Rotating: // Another try costs little, and many of a vendor's exits are blocked by chance.
		return quarantinedToBlockWorkingGroup
	case g.hasWorked():
		return min(quarantinedToBlockWorkingGroup, e.GroupSize)
	}
	return min(quarantinedToBlock, e.GroupSize)
}

// roleFor says why e, whose record is x, could take a request now although g is blocked.
func (g *group) roleFor(e Exit, x *exit, now time.Time) role {
	mayDiffer := e.Joined.After(g.since) || g.quarantinedInARow < quarantinedToGiveUp
	switch {
	case x.role != noRole:
		return noRole
	case !e.Rotating && x.phase == untried && mayDiffer:
		return newcomer
	case !g.onTrial && !g.until.After(now):
		return timedTrial
	}
	return noRole
}
