package usage

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// activityStep is the length of the intervals (steps) in which an Activity adds up traffic.
	activityStep = 8 * time.Second
	// activitySteps is how many steps an Activity keeps. The newest step is incomplete, so an
	// Activity covers 24 to 32 seconds.
	activitySteps = 4
	// maxSiteCells limits how many combinations of principal, host and proxy group an Activity
	// counts separately in one interval (step). Beyond it, new hosts count as gatewayapi.Other. A
	// busy site keeps its name, because it is among the first sites of every step. Each combination
	// (cell) takes about 500 bytes.
	maxSiteCells = 20_000
	// maxExitCells limits how many combinations of principal, host and proxy an Activity counts
	// separately in one interval (step). Beyond it, new hosts count as gatewayapi.Other.
	maxExitCells = 10_000
	// spareCells is how many more cells of traffic counters a full table may add for traffic whose
	// host it replaces by gatewayapi.Other. Beyond that, it replaces the proxy and the proxy group
	// by gatewayapi.Other too.
	spareCells = 4_000
)

// NoProxy is the proxy name under which an Activity counts the requests that got no proxy.
const NoProxy = "(none)"

// Activity holds the traffic of about the last 30 seconds, for live views. It is safe for
// concurrent use.
type Activity struct {
	// Fleet, if it is set before the first use, lets the Activity forget the proxies that have been
	// deleted.
	Fleet *fleet.Store

	clock clock.PassiveClock

	mu sync.Mutex
	// steps holds the traffic in consecutive intervals, with the newest last. Only the newest step
	// changes, so a query reads the older steps without the lock.
	steps  []*step
	banned recentBans
	pages  pageTable
	moves  moveTotals
}

type step struct {
	start time.Time
	// first maps each principal to the time of its first traffic in this step.
	first map[string]time.Time
	// sites holds the traffic by host. Its keys have no proxy, so that a crawl through many exits
	// does not use up the room for its sites.
	sites cells
	// exits holds the interval's traffic by host and proxy. It is the same traffic that sites holds
	// by host and proxy group.
	exits cells
}

type cellKey struct{ principal, host, group, proxy string }

type cell struct {
	cellKey
	Recent
	tier     policy.Tier
	rotating bool
	used     proxiesUsed
}

// proxiesUsed records whether some traffic went through a single proxy or through several, without
// keeping a list of the proxies.
type proxiesUsed struct {
	first   string
	several bool
}

func (u *proxiesUsed) add(more proxiesUsed) {
	u.first = cmp.Or(u.first, more.first)
	u.several = u.several || more.several || more.first != "" && more.first != u.first
}

// Recent holds the counters that an Activity adds up for recent traffic.
type Recent struct {
	Figures
	// RateLimitedTries counts the tries that a site blocked with a rate limit rather than with a ban.
	RateLimitedTries int64
	// Rule is the name of a rule that has classified one of the responses as a ban.
	Rule string
	// Rejections and the fields after it mean the same as their counterparts in gatewayapi.Usage.
	Rejections           Rejections
	Controls             int64
	Forbidden            int64
	ServerErrors         int64
	UnmirroredRefusals   int64
	InspectedFailures    int64
	FailureLatencyMillis int64
	FetchMillis          int64
	SessionMoves         SessionMoves
	BudgetRefusal        string
	ProxyRefusal         *gatewayapi.ProxyRefusal
	Relayed              bool
	Tunneled             bool
}

func (r *Recent) add(more *Recent) {
	r.Add(&more.Figures)
	r.RateLimitedTries = plus(r.RateLimitedTries, more.RateLimitedTries)
	r.Rule = cmp.Or(more.Rule, r.Rule)
	r.BudgetRefusal = cmp.Or(more.BudgetRefusal, r.BudgetRefusal)
	r.ProxyRefusal = cmp.Or(more.ProxyRefusal, r.ProxyRefusal)
	r.Rejections = r.Rejections.plus(more.Rejections)
	r.Controls = plus(r.Controls, more.Controls)
	r.Forbidden = plus(r.Forbidden, more.Forbidden)
	r.ServerErrors = plus(r.ServerErrors, more.ServerErrors)
	r.UnmirroredRefusals = plus(r.UnmirroredRefusals, more.UnmirroredRefusals)
	r.InspectedFailures = plus(r.InspectedFailures, more.InspectedFailures)
	r.FailureLatencyMillis = plus(r.FailureLatencyMillis, more.FailureLatencyMillis)
	r.FetchMillis = plus(r.FetchMillis, more.FetchMillis)
	r.Relayed = r.Relayed || more.Relayed
	r.Tunneled = r.Tunneled || more.Tunneled
	r.SessionMoves = r.SessionMoves.plus(more.SessionMoves)
}

// cells is a table of the traffic counters for one interval (step) of an Activity. It has one cell
// for each combination of principal, host, proxy group and proxy. The zero value is an empty table.
type cells struct {
	all   []cell
	index map[cellKey]int
	// named counts each principal's cells of traffic counters that have a real host name, and not
	// gatewayapi.Other.
	named fair.Counts
	// spare counts each principal's cells of traffic counters whose host was replaced by
	// gatewayapi.Other because the table was full. They are counted apart from the cells with a
	// host name, so that one principal's spare cells do not use up the room for another's hosts.
	spare fair.Counts
}

// Traffic is one record of a principal's traffic to a host, as it is passed to Activity.Add.
type Traffic struct {
	Principal string
	Host      string
	// Proxy names the proxy that was used. It is empty for requests that got no proxy.
	Proxy string
	// Group is the key of the proxy's group. It is empty for requests that got no proxy.
	Group string
	// Through is the proxy that carried the traffic. It is nil if that proxy is not in the fleet.
	Through *fleet.Proxy
	Recent
	// OfProxy holds the connections and failures that are attributed to the proxy. When
	// traffic is grouped by exit, they replace the connections and failures in Recent, which are
	// those of the client's requests.
	OfProxy gatewayapi.Tries
}

// NewActivity returns an empty Activity.
func NewActivity(c clock.PassiveClock) *Activity {
	return &Activity{clock: c, banned: recentBans{}, pages: newPageTable(), moves: moveTotals{}}
}

// Add records t at the current time.
func (a *Activity) Add(t *Traffic) {
	c := cell{principal: nameOrOther(t.Principal), host: nameOrOther(t.Host), Recent: t.Recent}
	if c.Rule != "" {
		c.Rule = nameOrOther(c.Rule)
	}
	if t.Through != nil {
		c.tier = t.Through.Tier
		c.rotating = t.Through.Rotating != nil
	}
	exit := c
	exit.proxy = NoProxy
	if t.Proxy != "" {
		c.group = nameOrOther(t.Group)
		exit.group = c.group
		exit.proxy = nameOrOther(t.Proxy)
		c.used.first = exit.proxy
		exit.Connections = t.OfProxy.Connections
		exit.Failures = t.OfProxy.Failures
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.clock.Now()
	s := a.advanceLocked(now)
	if _, seen := s.first[c.principal]; !seen {
		s.first[c.principal] = now
	}
	s.sites.add(&c, maxSiteCells)
	s.exits.add(&exit, maxExitCells)
	a.pages.add(c.principal, &exit, now)
	a.pages.add("", &exit, now)
	a.moves.add(c.principal, c.SessionMoves)
	if t.Bans > 0 {
		a.banned.add(c.principal, c.host, now)
	}
}

func (t *cells) add(c *cell, most int) {
	i, known := t.index[c.cellKey]
	counts := &t.named
	if !known && !counts.HasRoom(c.principal, most, true) {
		counts = &t.spare
		c.host = gatewayapi.Other
		i, known = t.index[c.cellKey]
	}

	if !known && counts == &t.spare && !counts.HasRoom(c.principal, spareCells, true) {
		*c = cell{cellKey: cellKey{c.principal, gatewayapi.Other, gatewayapi.Other, gatewayapi.Other}, Recent: c.Recent}
		i, known = t.index[c.cellKey]
	}

	if !known {
		if t.index == nil {
			t.index = map[cellKey]int{}
		}
		i = len(t.all)
		t.index[c.cellKey] = i
		t.all = append(t.all, cell{cellKey: c.cellKey})
		counts.Add(c.principal, 1)
	}

	sum := &t.all[i]
	sum.add(&c.Recent)
	sum.tier = max(sum.tier, c.tier)
	sum.rotating = sum.rotating || c.rotating
	sum.used.add(c.used)
}

// advanceLocked drops the intervals (steps) of traffic and the bans that are too old, and returns
// the step that contains now. If the clock has been set back, it starts a new step and drops the
// steps that lie ahead.
func (a *Activity) advanceLocked(now time.Time) *step {
	start := now.Truncate(activityStep)
	if n := len(a.steps); n > 0 {
		last := a.steps[n-1]
		if last.start.Equal(start) {
			return last
		}
		last.sites.index = nil
		last.exits.index = nil
	}

	a.steps = slices.DeleteFunc(a.steps, func(s *step) bool {
		return !s.start.Before(start) || start.Sub(s.start) >= activitySteps*activityStep
	})
	a.banned.expire(now)
	if a.Fleet != nil {
		a.pages.keepOnly(a.Fleet)
	}

	s := &step{start: start, first: map[string]time.Time{}}
	a.steps = append(a.steps, s)
	return s
}
