package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// inPricedList makes p an entry of a list with a price per GB and the default interval.
func inPricedList(p *fleet.Proxy) {
	inList(p)
	p.Price.PerGB = 4
	p.Probe.Interval = v1alpha1.DefaultProbeInterval
	p.DefaultInterval = true
}

// crawlSlowly reports two pages a second through the named proxy, and returns how many
// pages and probes there were in the time d.
func (r *rig) crawlSlowly(name string, d time.Duration) (pages, probes int) {
	before := r.countProbes()
	for range d / (time.Second / 2) {
		r.engine.Working(keyOf(name))
		r.pass(time.Second / 2)
		pages++
	}
	return pages, r.countProbes() - before
}

func TestPerGB_ALongListSendsAtMostTwoProbesForEachPage(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		const entries = 1000
		r.answerAll(good(time.Millisecond))
		for i := range entries {
			r.store.Apply(proxy(fmt.Sprint("p", i), inPricedList))
		}
		r.start()

		pages, _ := r.crawlSlowly("p0", 30*time.Minute)
		probes := r.countProbes() // This includes the first probe of each entry.
		t.Logf("%d probes for %d pages", probes, pages)
		if probes > 2*pages || probes < 5*entries {
			t.Errorf("got %d probes for %d pages, want at most two a page and at least five an entry", probes, pages)
		}
	})
}

func TestPerGB_OnlyWorkingEntriesWithTheDefaultIntervalAreProbedRarely(t *testing.T) {
	for name, tc := range map[string]struct {
		change   func(*fleet.Proxy)
		fails    bool
		interval time.Duration
	}{
		"a working entry":   {change: func(*fleet.Proxy) {}, interval: 5 * time.Minute},
		"a failing entry":   {change: func(*fleet.Proxy) {}, fails: true, interval: maxBackoff * 30 * time.Second},
		"no price":          {change: func(p *fleet.Proxy) { p.Price.PerGB = 0 }, interval: 30 * time.Second},
		"a stated interval": {change: func(p *fleet.Proxy) { p.DefaultInterval = false }, interval: 30 * time.Second},
		"an observed exit":  {change: func(p *fleet.Proxy) { p.Probe.ObserveExit = true }, interval: 30 * time.Second},
		"a single Proxy":    {change: func(p *fleet.Proxy) { p.Source = "" }, interval: 30 * time.Second},
		"a pool's member":   {change: func(p *fleet.Proxy) { p.Pool = "pool" }, interval: 30 * time.Second},
	} {
		underTest(t, nil, func(r *rig) {
			r.answerAll(good(time.Millisecond))
			r.store.Apply(proxy("a", inPricedList))
			r.start()

			// The change arrives while the entry waits for its next probe.
			r.store.Apply(proxy("a", inPricedList, tc.change))
			if tc.fails {
				r.answerAll(Result{Reason: v1alpha1.ReasonDialFailed, AtProxy: true})
				r.crawlSlowly("a", 10*time.Minute)
			}

			_, probes := r.crawlSlowly("a", 10*tc.interval)
			if probes < 9 || probes > 11 {
				t.Errorf("%s: got %d probes in %s, want about 10", name, probes, 10*tc.interval)
			}
		})
	}
}

func TestPerGB_AnEntryThatFailsAtAGatewayBecomesUnhealthyAsSoonAsAnyOther(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.answerAll(good(time.Millisecond))
		r.store.Apply(proxy("a", inPricedList))
		r.start()

		r.answerAll(bad(v1alpha1.ReasonTimeout))
		r.engine.ProbeSoon(keyOf("a"))
		r.pass(70 * time.Second)
		r.wantVerdict("a", "Unhealthy Timeout")
	})
}

func TestPerGB_AnUnusedListIsProbedEveryHalfHourUntilItIsUsedAgain(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		const entries = 30
		r.answerAll(good(time.Millisecond))
		for i := range entries {
			r.store.Apply(proxy(fmt.Sprint("p", i), inPricedList))
		}
		r.start()
		r.pass(idleAfter + 2*perGBInterval)

		before := r.countProbes()
		r.pass(idleInterval)
		if probes := r.countProbes() - before; probes > entries {
			t.Errorf("the unused list got %d probes, want at most %d", probes, entries)
		}

		// The entries that were probed in the last five minutes are not due yet.
		if _, probes := r.crawlSlowly("p0", time.Minute); probes < entries/2 || probes >= entries {
			t.Errorf("the first minute of use had %d probes, want one for most of the %d entries", probes, entries)
		}
	})
}

func TestPerGB_OldSuccessesDoNotHideAnOutageOfTheProbeURL(t *testing.T) {
	const members, entries = 10, 100
	everyHalfMinute := func(p *fleet.Proxy) { p.Probe.Interval = v1alpha1.DefaultProbeInterval }
	inOutage(t, members, everyHalfMinute, nil, func(o *outage) {
		for i := range entries {
			o.store.Apply(proxy(fmt.Sprint("p", members+i), inPricedList))
		}
		o.pass(time.Second)

		o.judgeDown.Store(true)
		o.set(0, members+entries, true)
		o.pass(3 * time.Minute)
		if got := o.says(0, members); got != "10 Healthy held offered" {
			t.Errorf("the proxies outside of the list are %s", got)
		}

		o.pass(5 * time.Minute)
		if got := o.says(members, members+entries); got != "100 Healthy held offered" {
			t.Errorf("the entries are %s", got)
		}
	})
}
