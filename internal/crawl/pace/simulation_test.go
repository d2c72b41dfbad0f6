package pace_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/retry"
)

const tick = 5 * time.Millisecond

// limiter is how a site counts requests. take reports whether one is accepted, and otherwise how
// long the site would ask to wait.
type limiter interface {
	take(now time.Duration, limit int, window time.Duration) (bool, time.Duration)
}

type fixedWindow struct {
	start time.Duration
	count int
}

func (w *fixedWindow) take(now time.Duration, limit int, window time.Duration) (bool, time.Duration) {
	if start := now.Truncate(window); start != w.start {
		*w = fixedWindow{start: start}
	}
	w.count++
	return w.count <= limit, w.start + window - now
}

type slidingWindow struct{ accepted []time.Duration }

func (w *slidingWindow) take(now time.Duration, limit int, window time.Duration) (bool, time.Duration) {
	w.accepted = slices.DeleteFunc(w.accepted, func(at time.Duration) bool { return at <= now-window })
	if len(w.accepted) >= limit {
		return false, w.accepted[len(w.accepted)-limit] + window - now
	}
	w.accepted = append(w.accepted, now)
	return true, 0
}

type tokenBucket struct{ full time.Duration }

func (b *tokenBucket) take(now time.Duration, limit int, window time.Duration) (bool, time.Duration) {
	next := max(b.full, now) + window/time.Duration(limit)
	if next-now > window {
		return false, next - now - window
	}
	b.full = next
	return true, 0
}

var limiters = map[string]func() limiter{
	"fixed window":   func() limiter { return &fixedWindow{} },
	"sliding window": func() limiter { return &slidingWindow{} },
	"token bucket":   func() limiter { return &tokenBucket{} },
}

// world is a site, an operator and gateways whose clients always want another page, in simulated time.
type world struct {
	random    *rand.Rand
	now       time.Duration
	scheduler pace.Scheduler
	stated    site.RateLimit
	exits     int
	gateways  []*replica

	// The site accepts limit requests per window, of each exit unless shared is set. It has no
	// limit if newLimiter is nil.
	newLimiter        func() limiter
	limiters          map[int]limiter
	limit             int
	window            time.Duration
	shared, announces bool

	tally
	last gatewayapi.SiteTurns
}

type tally struct {
	accepted, limited int
	arrivals          []time.Duration
	by                map[string]int
}

type replica struct {
	name    string
	known   *blocks.Site
	clients []*crawler
	// learning says that the gateway has met a limit. limits holds the limits that it has not
	// reported to the operator yet.
	learning bool
	limits   []blocks.Limit
	askAt    time.Duration
}

// crawler is one client. It waits for a turn unless it has one or is busy.
type crawler struct {
	principal string
	// busy is until when it waits for a response or a pause. Its turn is at sendAt through exit,
	// which is -1 if it has none.
	busy, sendAt time.Duration
	exit         int
	rejections   []*blocks.RejectedTry
	request      retry.State
}

var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func (w *world) time() time.Time { return epoch.Add(w.now) }

func newWorld(seed uint64) *world {
	w := &world{random: rand.New(rand.NewPCG(seed, 0)), exits: 8, limiters: map[int]limiter{}}
	w.now = time.Duration(w.random.IntN(200)) * tick
	return w
}

// addGateway adds a gateway with so many clients of each principal.
func (w *world) addGateway(clients map[string]int) {
	anyPage := func(_, _, _ string) bool { return true }
	g := &replica{
		name:  fmt.Sprint("gateway-", len(w.gateways)),
		known: blocks.NewTable(anyPage).Open(blocks.Key{}, "", "", w.time()),
	}
	for _, principal := range slices.Sorted(maps.Keys(clients)) {
		for range clients[principal] {
			g.clients = append(g.clients, &crawler{principal: principal, exit: -1})
		}
	}
	w.gateways = append(w.gateways, g)
}

// run returns what the site has seen during d.
func (w *world) run(d time.Duration) tally {
	w.tally = tally{by: map[string]int{}}
	for end := w.now + d; w.now < end; w.now += tick {
		for _, g := range w.gateways {
			w.ask(g)
			for _, c := range g.clients {
				if c.exit >= 0 && c.sendAt <= w.now {
					w.send(g, c)
				}
			}
		}
	}
	return w.tally
}

func exitOf(n int) blocks.Exit { return blocks.Exit{ID: strconv.Itoa(n), GroupSize: 8} }

func (w *world) open(g *replica, exit int) bool {
	return g.known.Availability(exitOf(exit), w.time()).Access == blocks.Open
}

func (w *world) ask(g *replica) {
	if w.now < g.askAt {
		return
	}

	g.askAt = w.now + 50*time.Millisecond
	var exits []int
	var ids []string
	for n := range w.exits {
		if w.open(g, n) {
			exits = append(exits, n)
			ids = append(ids, exitOf(n).ID)
		}
	}

	d := gatewayapi.SiteDemand{Site: "shop.test", RateLimit: w.stated}
	var lines [][]*crawler
	for _, c := range g.clients {
		switch last := len(lines) - 1; {
		case c.exit >= 0 || c.busy > w.now || len(exits) == 0:
		case !g.learning && w.stated == site.RateLimit{}:
			c.exit = exits[w.random.IntN(len(exits))]
			g.askAt = w.now
		case last >= 0 && d.Lines[last].Principal == c.principal:
			d.Lines[last].Waiting++
			lines[last] = append(lines[last], c)
		default:
			d.Lines = append(d.Lines, gatewayapi.Line{Principal: c.principal, Waiting: 1, Inspected: true, Exits: ids})
			lines = append(lines, []*crawler{c})
		}
	}

	if len(lines) == 0 {
		g.askAt = w.now + 2*tick
		return
	}

	for _, l := range g.limits {
		d.Limits = append(d.Limits, l.Message(w.time()))
	}
	g.limits = nil
	w.last = w.scheduler.Grant(pace.Caller{Gateway: g.name}, &d, w.time())
	g.learning = w.last.Learned > 0

	for i, line := range w.last.Lines {
		for j, turn := range line.Turns {
			lines[i][j].exit = exits[turn.Exit]
			lines[i][j].sendAt = w.now + turn.After.Duration() + time.Duration(w.random.IntN(3))*tick
		}
	}
}

func (w *world) send(g *replica, c *crawler) {
	exit := c.exit
	c.exit = -1
	if !w.open(g, exit) {
		return
	}

	c.busy = w.now + 2*tick
	w.arrivals = append(w.arrivals, w.now)
	if g.known.Availability(exitOf(exit), w.time()).Test {
		w.observe(g, blocks.Sending{Exit: exitOf(exit)})
	}

	request := blocks.Request{
		Exit: exitOf(exit), Origin: blocks.Origin{ControlPath: "/"}, Sent: w.time(), Earlier: c.rejections,
	}
	accepted, retryAfter := w.serve(exit)
	if accepted {
		w.accepted++
		w.by[c.principal]++
		w.by[g.name]++
		w.carryOut(g, g.known.ObserveServed(&blocks.Served{Request: request}, w.time()))
		*c = crawler{principal: c.principal, busy: c.busy, exit: -1}
		return
	}

	w.limited++
	rejection := blocks.Rejection{
		Request: request, Sign: limited(retryAfter), RetryAfter: retryAfter, Guesses: site.DefaultMaxTries - 1,
	}
	r, effects := g.known.Judge(rejection, w.time())
	w.carryOut(g, effects)
	c.rejections = append(c.rejections, r)
	c.request.Request = retry.Request{
		Inspected: true, Repeat: retry.Always, MaxTries: site.DefaultMaxTries,
		Deadline: w.time().Add(time.Hour),
	}

	c.request, _ = retry.Decide(c.request, retry.Event{Kind: retry.Rejected, Sign: rejection.Sign, Now: w.time()})
	var next retry.Action
	c.request, next = retry.Decide(c.request, retry.Event{
		Kind: retry.Judged, Diagnosis: r.Diagnosis, Now: w.time(),
	})
	c.busy = max(c.busy, next.NotBefore.Sub(epoch))
}

func limited(retryAfter time.Duration) site.Sign {
	return site.Sign{Outcome: site.Limited, HasRetryAfter: retryAfter > 0}
}

func (w *world) observe(g *replica, event blocks.Event) {
	w.carryOut(g, g.known.Observe(event, w.time()))
}

func (w *world) carryOut(g *replica, effects []blocks.Effect) {
	for _, effect := range effects {
		switch e := effect.(type) {
		case blocks.LearnRate:
			g.limits = append(g.limits, e.Limit)
			g.learning = true
		case blocks.SendControls:
			w.sendControls(g, e.Check)
		}
	}
}

// sendControls sends the urgent control requests without delay, and leaves the tests of a paused
// exit to the clients.
func (w *world) sendControls(g *replica, q *blocks.Check) {
	for g.known.NextStep(q, w.time()).Kind == blocks.Urgent {
		exit, _ := strconv.Atoi(q.Exit.ID)
		result := blocks.ControlResult{Check: q, Exit: q.Exit, Sent: w.time(),
			Grade: site.Served}
		w.arrivals = append(w.arrivals, w.now)
		if accepted, retryAfter := w.serve(exit); !accepted {
			w.limited++
			result.Summary = site.Summary{Sign: limited(retryAfter), RetryAfter: retryAfter}
		}
		w.observe(g, result)
	}
	w.observe(g, blocks.TestSkipped{Check: q})
}

func (w *world) serve(exit int) (accepted bool, retryAfter time.Duration) {
	if w.newLimiter == nil {
		return true, 0
	}
	if w.shared {
		exit = 0
	}
	if w.limiters[exit] == nil {
		w.limiters[exit] = w.newLimiter()
	}

	accepted, retryAfter = w.limiters[exit].take(w.now, w.limit, w.window)
	if !w.announces {
		return accepted, 0
	}
	return accepted, (retryAfter + time.Second - 1).Truncate(time.Second)
}

// check runs the world for d, and expects the given share of the allowed rate, with at most the
// given share of the requests limited.
func (w *world) check(t *testing.T, what string, d time.Duration, least, mostLimited float64) {
	t.Helper()
	seen := w.run(d)
	allowed := float64(w.limit) * float64(d) / float64(w.window)
	if !w.shared {
		allowed *= float64(w.exits)
	}

	used := float64(seen.accepted) / allowed
	limited := float64(seen.limited) / float64(len(seen.arrivals))
	t.Logf("%s: %.0f%% of the allowed rate, %.1f%% limited", what, 100*used, 100*limited)
	if used < least || limited > mostLimited {
		t.Errorf("%s: want at least %.0f%% and at most %.0f%%", what, 100*least, 100*mostLimited)
	}
}

// busiestSecond returns the most requests that arrived within one second.
func (s tally) busiestSecond() (most int) {
	first := 0
	for i, at := range s.arrivals {
		for s.arrivals[first] <= at-time.Second {
			first++
		}
		most = max(most, i-first+1)
	}
	return most
}
