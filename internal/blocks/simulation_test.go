package blocks_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/retry"
)

// crawl is eight clients, a gateway and a pool that replaces each banned member, in simulated time.
type crawl struct {
	mu     sync.Mutex
	random *rand.Rand
	start  time.Time
	table  *blocks.Table
	// blocks says whether the site blocks a request. cached says that its normal responses are from a cache.
	blocks  func(c *crawl, through *member, path string) bool
	cached  bool
	cookies bool

	members   []*member
	inquiries map[*member]*inquiry
	replacing sync.WaitGroup

	delivered, blocked int
	// purchases has the time of each replacement.
	purchases []time.Duration
}

type member struct {
	id             string
	joined         time.Time
	load, requests int
	banned         bool
}

type inquiry struct {
	done    chan struct{}
	verdict blocks.Verdict
	waiters int
}

const poolSize = 5

var audience = blocks.Audience{Principal: "team", Group: "pool/own"}

// simulate runs a crawl of 1,000 pages for each of several seeds, and passes its result to check.
func simulate(t *testing.T, setUp func(*crawl), check func(*crawl) error) {
	t.Parallel()
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			c := &crawl{random: rand.New(rand.NewPCG(seed, 0)), start: time.Now(), table: blocks.NewTable(), inquiries: map[*member]*inquiry{}}
			for n := range poolSize {
				c.members = append(c.members, &member{id: fmt.Sprint(n), joined: c.start})
			}
			setUp(c)
			var clients sync.WaitGroup
			for client := range 8 {
				clients.Go(func() {
					inTurn(client)
					for n := client; n < 1000; n += 8 {
						c.fetch(fmt.Sprint("/page/", n))
					}
				})
			}
			clients.Wait()
			c.replacing.Wait()
			if err := check(c); err != nil {
				t.Errorf("seed %d: %v (%d pages, %d blocked requests, purchases at %v)", seed, err, c.delivered, c.blocked, c.purchases)
			}
		})
	}
}

// inTurn orders goroutines that would wake at the same instant, so that the seed decides the whole run.
func inTurn(turn int) { <-time.After(time.Duration(turn)) }

func (c *crawl) site() *blocks.Site {
	return c.table.Open(blocks.Key{Site: "shop.test"}, "shop.test", audience.Principal, time.Now())
}

func (c *crawl) exit(m *member) blocks.Exit {
	return blocks.Exit{ID: m.id, Group: audience.Group, GroupSize: poolSize, Joined: m.joined}
}

// after fires after between d and twice d. The mutex is held.
func (c *crawl) after(d time.Duration) <-chan time.Time {
	return time.After(d + time.Duration(c.random.Int64N(int64(d))))
}

// pass lets between d and twice d pass. The mutex is held before and after.
func (c *crawl) pass(d time.Duration) {
	timer := c.after(d)
	c.mu.Unlock()
	defer c.mu.Lock()
	<-timer
}

// send reports whether the response is normal.
func (c *crawl) send(m *member, path string) bool {
	m.load++
	c.pass(20 * time.Millisecond)
	m.requests++
	blocked := c.blocks(c, m, path)
	c.pass(20 * time.Millisecond)
	m.load--
	if blocked {
		c.blocked++
	}
	return !blocked
}

func (c *crawl) ban(exits []blocks.Exit) {
	slices.SortFunc(exits, func(a, b blocks.Exit) int { return strings.Compare(a.ID, b.ID) })
	for _, e := range exits {
		c.site().Exclude(e.ID, time.Now().Add(time.Hour), time.Now())
		i := slices.IndexFunc(c.members, func(m *member) bool { return m.id == e.ID })
		if i < 0 || c.members[i].banned {
			continue
		}
		c.members[i].banned = true
		c.purchases = append(c.purchases, time.Since(c.start).Round(time.Second))
		replaced := c.after(3 * time.Second)
		c.replacing.Go(func() {
			<-replaced
			c.mu.Lock()
			defer c.mu.Unlock()
			c.members[i] = &member{id: e.ID + "'", joined: time.Now()}
		})
	}
}

// pick returns the least busy open exit. If there is none, it says whether to wait for one.
func (c *crawl) pick(passed []*member, patient bool, deadline time.Time) (best *member, wait bool) {
	for _, m := range c.members {
		standing, until := c.site().Standing(c.exit(m), time.Now())
		switch {
		case slices.Contains(passed, m):
		case standing == blocks.Suspected:
			wait = true
		case standing != blocks.Open:
			wait = wait || patient && until.Before(deadline)
		case best == nil || m.load < best.load || m.load == best.load && m.requests < best.requests:
			best = m
		}
	}
	return best, wait
}

func (c *crawl) fetch(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := retry.NewState(retry.Request{Mode: retry.InspectedInTunnel, Repeat: retry.Always, Deadline: time.Now().Add(170 * time.Second)})
	var passed, unproven []*member
	for next := (retry.Action{Step: retry.Retry}); next.Step == retry.Retry; {
		m, wait := c.pick(passed, state.Need().Wait != exits.NoWait, state.Deadline)
		if m == nil && !wait {
			return
		}
		if m == nil {
			c.pass(250 * time.Millisecond)
			continue
		}
		onTrial := c.site().Begin(c.exit(m), func() bool { return true }, time.Now())
		if c.send(m, path) {
			c.succeed(m, path, unproven)
			return
		}
		verdict := c.suspect(m, path)
		if onTrial {
			c.site().End(c.exit(m), time.Now())
		}
		if verdict != blocks.Refused {
			passed = append(passed, m)
		}
		if verdict == blocks.Unknown {
			unproven = append(unproven, m)
		}
		state, next = retry.Decide(state, retry.Outcome{Kind: retry.Judged, Verdict: verdict, MaxTries: 4, Now: time.Now()})
	}
}

func (c *crawl) succeed(m *member, path string, unproven []*member) {
	c.delivered++
	c.ban(c.site().Normal(c.exit(m), c.cached, time.Now()))
	if !c.cookies || c.site().WantsTest(audience, blocks.Control{Path: path, Static: c.cached}, time.Now()) && c.send(m, path) {
		c.site().Learn(audience, blocks.Control{Path: path, Static: c.cached}, time.Now())
	}
	for _, earlier := range unproven {
		if c.site().Reopen(c.exit(earlier), time.Now()) {
			c.inquire(earlier, blocks.Control{Path: path, Static: c.cached})
		}
	}
}

func (c *crawl) suspect(m *member, path string) blocks.Verdict {
	control, ok := c.site().Control(audience, time.Now())
	outcome := c.site().Suspect(c.exit(m), path, ok, time.Now())
	if outcome.Verdict == blocks.Undecided {
		return c.inquire(m, control)
	}
	c.ban(outcome.Bans)
	return outcome.Verdict
}

func (c *crawl) inquire(m *member, control blocks.Control) blocks.Verdict {
	if q := c.inquiries[m]; q != nil {
		q.waiters++
		turn := q.waiters
		c.mu.Unlock()
		defer c.mu.Lock()
		<-q.done
		inTurn(turn)
		return q.verdict
	}
	q := &inquiry{done: make(chan struct{})}
	c.inquiries[m] = q
	for q.verdict == blocks.Undecided {
		finding := blocks.ControlBlocked
		switch normal := c.send(m, control.Path); {
		case normal && c.cached:
			finding = blocks.Inconclusive
		case normal:
			finding = blocks.ControlNormal
		case control.Static:
			finding = blocks.StaticControlBlocked
		}
		outcome := c.site().Weigh(c.exit(m), finding, time.Now())
		c.ban(outcome.Bans)
		q.verdict = outcome.Verdict
	}
	delete(c.inquiries, m)
	close(q.done)
	return q.verdict
}

func after30(_ *crawl, m *member, _ string) bool { return m.requests > 30 }

func everyPageAtNineBlocksPerBan(c *crawl) error {
	if c.delivered != 1000 || c.blocked > 9*len(c.purchases) || len(c.purchases) > 1000/30+1 {
		return errors.New("want every page, at most 9 blocked requests per ban, and no ban of an exit that still works")
	}
	return nil
}

func pagesWithoutAPurchase(pages int) func(*crawl) error {
	return func(c *crawl) error {
		if c.delivered < pages || len(c.purchases) > 0 {
			return fmt.Errorf("want %d pages and no purchase", pages)
		}
		return nil
	}
}

func TestSimulation_ABanAfter30RequestsLosesNoPage(t *testing.T) {
	simulate(t, func(c *crawl) { c.blocks = after30 }, everyPageAtNineBlocksPerBan)
}

func TestSimulation_ACrawlerThatSendsCookiesLosesNoPage(t *testing.T) {
	simulate(t, func(c *crawl) { c.blocks, c.cookies = after30, true }, everyPageAtNineBlocksPerBan)
}

func TestSimulation_ASiteThatBlocksInFrontOfItsCacheLosesNoPage(t *testing.T) {
	simulate(t, func(c *crawl) { c.blocks, c.cached = after30, true }, everyPageAtNineBlocksPerBan)
}

func forbidsOneInTen(_ *crawl, _ *member, path string) bool { return strings.HasSuffix(path, "7") }

func TestSimulation_ForbiddenURLsBuyNoExit(t *testing.T) {
	simulate(t, func(c *crawl) { c.blocks = forbidsOneInTen }, pagesWithoutAPurchase(900))
}

func TestSimulation_ForbiddenURLsOfACachedSiteBuyNoExit(t *testing.T) {
	simulate(t, func(c *crawl) { c.blocks, c.cached = forbidsOneInTen, true }, pagesWithoutAPurchase(900))
}

func TestSimulation_OneRandom403InAHundredBuysNoExit(t *testing.T) {
	// A page is lost if both of its tries are unlucky.
	simulate(t, func(c *crawl) {
		c.blocks = func(c *crawl, _ *member, _ string) bool { return c.random.IntN(100) == 0 }
	}, pagesWithoutAPurchase(998))
}

func TestSimulation_AddressesThatAreBlockedFromTheStartAreReplacedToo(t *testing.T) {
	simulate(t, func(c *crawl) {
		dirty := map[*member]bool{}
		c.blocks = func(c *crawl, m *member, path string) bool {
			if m.requests == 1 {
				dirty[m] = c.random.IntN(10) < 3
			}
			return dirty[m] || after30(c, m, path)
		}
	}, func(c *crawl) error {
		if c.delivered < 990 {
			return errors.New("want 99% of the pages")
		}
		return nil
	})
}

func TestSimulation_ABlockOfEveryAddressThatEndsLosesNoPage(t *testing.T) {
	simulate(t, func(c *crawl) {
		c.blocks = func(c *crawl, _ *member, _ string) bool {
			since := time.Since(c.start)
			return since > time.Second && since < 31*time.Second
		}
	}, func(c *crawl) error {
		if c.delivered != 1000 || len(c.purchases) > poolSize {
			return errors.New("want every page, and no purchase beyond the exits that had worked")
		}
		return nil
	})
}

func TestSimulation_ALastingBlockOfEveryAddressBuysOneExitPerTrial(t *testing.T) {
	simulate(t, func(c *crawl) {
		c.blocks = func(c *crawl, _ *member, _ string) bool { return time.Since(c.start) > time.Second }
	}, func(c *crawl) error {
		interval := time.Minute
		for i := poolSize; i < len(c.purchases); i++ {
			if c.purchases[i]-c.purchases[i-1] < interval {
				return fmt.Errorf("purchase %d came less than %v after the one before", i+1, interval)
			}
			interval *= 2
		}
		if len(c.purchases) <= poolSize {
			return errors.New("no trial has bought an exit")
		}
		return nil
	})
}

func TestSimulation_ASiteThatNeverWorkedBuysOnlyTheExitsOfTrials(t *testing.T) {
	simulate(t, func(c *crawl) {
		c.blocks = func(*crawl, *member, string) bool { return true }
	}, func(c *crawl) error {
		if len(c.purchases) > 0 && c.purchases[0] < time.Minute || len(c.purchases) > 2 {
			return errors.New("want no purchase before the first trial")
		}
		return nil
	})
}
