// Package monitor tells the user during a run how many proxies work, what the crawl waits for, and
// what is wrong with the client's setup. It also decides when a crawl is given up.
package monitor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
)

const pollInterval = time.Second

// proxiesPerPoll is how many proxies are counted in an average poll. A longer list is counted less often.
const proxiesPerPoll = 20_000

// Options describe a run.
type Options struct {
	// Inspected, Forwarded and Quiet say which flags it has. Quiet leaves only the lines about
	// mistakes, bans, outages and giving up.
	Inspected, Forwarded, Quiet bool
	// CountProxies is nil unless the run has checked the proxies itself.
	CountProxies func() (all, working, unchecked int)
	// MissingCountries counts, by cause, the proxies that are unused for lack of a country. It can be nil.
	MissingCountries func() map[string]int
	WorkingProxies   func(context.Context) int
	State            func() runapi.State
	// IsPaced reports whether the gateway limits the rate of the run's sites, or holds their
	// requests back.
	IsPaced func(context.Context) bool
	// IsCaught reports whether the command's direct connections are caught.
	IsCaught func() bool
	// WasSignaled reports whether the command has ever been told to stop.
	WasSignaled func() bool
	// WhyWaiting returns "" if the gateway holds no request back.
	WhyWaiting func(context.Context) string
	// NeedsSession returns "" unless the gateway has found that a browser needs a session.
	NeedsSession func(context.Context) string
	Obstacles    func(context.Context) Obstacles
	GiveUp       GiveUp
	// Say prints a line.
	Say func(string)
}

// Monitor follows the clients of one run. Its zero value is ready for Observe.
type Monitor struct {
	events [clientevent.NumEvents]atomic.Int64
	// incomplete says that the gateway no longer reports events.
	incomplete atomic.Bool
	// revoked says that the gateway no longer accepts the run's own credentials.
	revoked atomic.Bool

	o        Options
	mistakes mistakes
	requests requestAdvice
	unused   unusedProxies
	stall    stall
	sessions sessionAdvice
	bans     banAdvice
	outage   outageAdvice
	hopeless hopeless
	// checking says that the user has not been told the final number of working proxies.
	checking bool
	// pollsToSkip is how many polls pass before the proxies are counted again.
	pollsToSkip int
}

// counts says how often each event has happened.
type counts [clientevent.NumEvents]int64

func (c *counts) pending() int64 {
	return c[clientevent.BeganRequest] - c[clientevent.GotPage] - c[clientevent.GotError]
}

// Observe counts an event. It is safe for concurrent use, and does not block.
func (m *Monitor) Observe(e clientevent.Event) { m.events[e].Add(1) }

// Add is Observe for a number of events.
func (m *Monitor) Add(e clientevent.Event, count int64) { m.events[e].Add(count) }

// MarkIncomplete says that further events will be missing. The monitor then gives no more advice
// and never gives up, because a crawl would seem to stand still, or never to have logged in. It is
// safe for concurrent use.
func (m *Monitor) MarkIncomplete() { m.incomplete.Store(true) }

// MarkRevoked says that rejected logins are losses, whatever has succeeded before. It is safe for
// concurrent use.
func (m *Monitor) MarkRevoked() { m.revoked.Store(true) }

func (m *Monitor) counts() *counts {
	var c counts
	for e := range c {
		c[e] = m.events[e].Load()
	}
	return &c
}

// Start prints lines until ctx ends or stop returns. It forgets earlier events, which come from
// epx's own check of the gateway.
func (m *Monitor) Start(ctx context.Context, o Options) (stop func()) {
	for e := range m.events {
		m.events[e].Store(0)
	}
	m.o = o
	m.mistakes = mistakesOf(o)
	if !o.Quiet && o.CountProxies != nil {
		m.reportProxies()
	}

	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(pollInterval); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
				m.poll(ctx)
			}
		}
	})

	return func() {
		cancel()
		running.Wait()
	}
}

// Finish names the mistakes of the last moments, and reports whether the run has had any. The
// monitor and the gateway must have stopped.
func (m *Monitor) Finish() (mistaken bool) {
	if !m.incomplete.Load() {
		m.mistakes.name(m.counts(), 0, m.o.Say)
	}
	m.requests.poll(&m.o)
	return m.mistakes.anyNamed()
}

// TurnedAway counts the connections that are losses, because the client has not got as far as a request.
type TurnedAway struct {
	// AtLogin counts those that have failed at the login or the TLS handshake.
	AtLogin int64
	// Unserved counts those that have not reached the gateway, or found it full or not ready.
	Unserved int64
	// BadHeads counts those whose request the gateway could not read.
	BadHeads int64
}

// TurnedAway returns the counts so far.
func (m *Monitor) TurnedAway() TurnedAway {
	c := m.counts()
	t := TurnedAway{Unserved: c.unserved(), BadHeads: c[clientevent.SentBadHead]}
	switch {
	case m.revoked.Load():
		t.AtLogin = c[clientevent.SentWrongCredentials]
	case !m.incomplete.Load(): // Otherwise a later login or handshake may have succeeded.
		t.AtLogin = c.failedLogins()
	}
	return t
}

func (m *Monitor) poll(ctx context.Context) {
	if m.incomplete.Load() {
		return
	}

	c := m.counts()
	m.mistakes.name(c, pollsToConfirm, m.o.Say)
	m.requests.poll(&m.o)
	m.unused.poll(ctx, c, &m.o)
	if m.pollsToSkip--; m.checking && m.pollsToSkip < 0 {
		m.reportProxies()
	}

	news, waited := m.stall.advance(c)
	if !m.o.Quiet {
		m.sessions.poll(ctx, c, &m.o)
		m.reportStall(ctx, c, news, waited)
	}

	if m.o.Inspected {
		m.bans.poll(ctx, m.stall.waited, &m.o)
		m.outage.poll(ctx, c, m.stall.waited, &m.o)
	}
	m.hopeless.poll(ctx, c, &m.o)
}

// reportProxies prints the first count and the final one.
func (m *Monitor) reportProxies() {
	all, healthy, unchecked := m.o.CountProxies()
	verb := "are"
	if healthy == 1 {
		verb = "is"
	}

	line := fmt.Sprintf("%d of %s %s healthy", healthy, output.Counted(all, "proxy", "proxies"), verb)
	switch {
	case unchecked == 0:
		m.o.Say(line)
		m.reportMissingCountries()
	case !m.checking:
		m.o.Say(line + " so far; " + output.Counted(unchecked, "is", "are") + " still being checked")
		m.reportMissingCountries()
	}
	m.checking = unchecked > 0
	m.pollsToSkip = all / proxiesPerPoll
}

func (m *Monitor) reportMissingCountries() {
	if m.o.MissingCountries == nil {
		return
	}

	missing := m.o.MissingCountries()
	for _, cause := range slices.Sorted(maps.Keys(missing)) {
		m.o.Say(output.Counted(missing[cause], "proxy has", "proxies have") + " no confirmed country yet, because " + cause)
	}
}

func (m *Monitor) reportStall(ctx context.Context, c *counts, news news, waited time.Duration) {
	switch news {
	case noNews:
	case resumed:
		m.o.Say(fmt.Sprintf("the crawl goes on after %s", waited))
	case waiting:
		missing := "page"
		if !m.o.Inspected { // Pages may be arriving in the open tunnels.
			missing = "new connection"
		}
		why := m.o.WhyWaiting(ctx)
		if why == "" {
			why = output.Counted(int(c.pending()), "request waits", "requests wait") +
				" for a proxy or the site to respond"
		}
		if failed := c[clientevent.GotError] - m.stall.errors; failed > 0 {
			why += "; meanwhile " + output.Counted(int(failed), "request has", "requests have") + " ended with an error"
		}
		if refusal := m.awaitedRefusal(); refusal != "" {
			why += "; " + refusal
		}
		if ctx.Err() == nil {
			m.o.Say(fmt.Sprintf("no %s for %s: %s", missing, waited, why))
		}
	}
}
