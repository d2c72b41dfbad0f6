package judgement_test

import (
	"cmp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

var start = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

func newStore() *judgement.Store {
	s := judgement.New(judgement.Options{
		MayRefetch: func(_, _, _ string) bool { return true },
		Waiting:    func(string) int { return 1 },
		IsGone:     func(_, _ string) bool { return false },
	})
	s.Bans.Cooldown = time.Hour
	return s
}

// tryOf describes a try through the proxy ns/a, whose record it is given.
func tryOf(record *judgement.Proxy, host string) *judgement.Subject {
	return &judgement.Subject{
		Principal: "team", Host: host, Site: site.Site{Key: host},
		Scope:    judgement.Scope{Key: blocks.Key{Namespace: "ns", Site: host}},
		Spec:     &gatewayapi.Proxy{Namespace: "ns", Name: "ns/a", ID: "a", Group: "pool/main"},
		GroupKey: "ns/pool/main", ExitID: "a", Proxy: record,
	}
}

func TestHealth_AvoidsAProxyEverywhereAfterThreeHostsInARow(t *testing.T) {
	const response = ""
	for name, c := range map[string]struct {
		// events has the hosts that fail.
		events     []string
		everywhere bool
	}{
		"two hosts are not enough":             {events: []string{"a.test", "b.test"}},
		"one host counts once":                 {events: []string{"a.test", "a.test", "a.test"}},
		"a response restarts the count":        {events: []string{"a.test", "b.test", response, "c.test"}},
		"the third host also asks for a probe": {events: []string{"a.test", "b.test", "c.test"}, everywhere: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := newStore(), &judgement.Proxy{}
			for _, host := range c.events {
				if host == response {
					s.Health.Responded(tryOf(p, "working.test"), start)
				} else {
					s.Health.Strike(tryOf(p, host), start)
				}
			}

			var r gatewayapi.Report
			s.Health.Report(&r)
			if !p.Reputation.IsAvoided("a.test", start) {
				t.Error("the proxy is not avoided for a host that it has failed")
			}
			if got := p.Reputation.IsAvoided("other.test", start); got != c.everywhere ||
				slices.Contains(r.Probe, "ns/a") != c.everywhere {
				t.Errorf("the proxy is avoided for other hosts: %t, and the probes are %v, want %t",
					got, r.Probe, c.everywhere)
			}
		})
	}
}

func TestHealth_AvoidsAFailingProxyTwiceAsLongEachTimeUntilItResponds(t *testing.T) {
	s, try, now := newStore(), tryOf(&judgement.Proxy{}, "shop.test"), start
	reputation := &try.Proxy.Reputation
	fail := func(seconds int) {
		t.Helper()
		s.Health.Avoid(try, now)
		s.Health.Avoid(try, now) // tries that fail together count once
		if got := reputation.KeepsFailing(try.Host, now); got != (seconds > 1) {
			t.Errorf("with a backoff of %d seconds, the proxy keeps failing: %t", seconds, got)
		}

		now = now.Add(time.Duration(seconds) * time.Second)
		if !reputation.IsAvoidedEverywhere(now.Add(-time.Millisecond)) || reputation.IsAvoidedEverywhere(now) {
			t.Errorf("the backoff does not last %d seconds", seconds)
		}
	}

	for _, seconds := range []int{1, 2, 4, 8, 16, 32, 32} {
		fail(seconds)
	}
	s.Health.Responded(try, now)
	fail(1)
}

func TestHealth_LetsNoOlderTryVouchForAProxyThatHasJustFailed(t *testing.T) {
	s, try := newStore(), tryOf(&judgement.Proxy{}, "shop.test")
	s.Health.Avoid(try, start)
	s.Health.Responded(try, start)
	s.Health.Works(try, start)
	var r gatewayapi.Report
	s.Health.Report(&r)
	if !try.Proxy.Reputation.IsAvoidedEverywhere(start) || len(r.Working) > 0 {
		t.Errorf("the backoff has ended, or the report names %v as working", r.Working)
	}

	s.Health.Works(try, start.Add(time.Second))
	s.Health.Report(&r)
	if !slices.Equal(r.Working, []string{"ns/a"}) || len(r.Probe) > 0 {
		t.Errorf("after the backoff, %v are working and %v need a probe, want only a working proxy", r.Working, r.Probe)
	}
}

func TestReputation_RemembersABoundedNumberOfHosts(t *testing.T) {
	var r judgement.Reputation
	for n := range 1000 {
		r.AvoidFor(strconv.Itoa(n), start)
	}

	if first, last := r.IsAvoided("0", start), r.IsAvoided("999", start); first ||
		!last || r.IsAvoidedEverywhere(start) {
		t.Errorf("the proxy is avoided for the first host: %t, and for the last: %t, want only the recent hosts",
			first, last)
	}
}

type progress struct{ responded bool }

func (p *progress) Responded() bool { return p.responded }

func TestBacklog_IsStalledOnlyIfALaterTryIsSilentBehindAnOverdueOne(t *testing.T) {
	const host = "shop.test"
	due := start.Add(5 * time.Second)
	for name, c := range map[string]struct {
		// then follows three silent tries.
		then    func(b *judgement.Backlog, tries []*progress)
		host    string
		early   bool
		stalled bool
	}{
		"silent tries are a stall":     {stalled: true},
		"nothing is overdue yet":       {early: true},
		"another host is not affected": {host: "news.test"},
		"one silent try is a slow page": {then: func(_ *judgement.Backlog, tries []*progress) {
			tries[1].responded = true
			tries[2].responded = true
		}},
		"a try that ends with a response clears the others": {then: func(b *judgement.Backlog, tries []*progress) {
			tries[2].responded = true
			b.Remove(tries[2], host)
		}},
		"a try that ends without a response clears nothing": {
			then: func(b *judgement.Backlog, tries []*progress) { b.Remove(tries[2], host) }, stalled: true,
		},
		"tries that have ended do not count": {then: func(b *judgement.Backlog, tries []*progress) {
			b.Remove(tries[0], host)
			b.Remove(tries[1], host)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var b judgement.Backlog
			tries := []*progress{{}, {}, {}}
			for _, try := range tries {
				b.Add(try, host, due)
			}

			if c.then != nil {
				c.then(&b, tries)
			}
			now := due.Add(time.Millisecond)
			if c.early {
				now = due
			}
			if got := b.IsStalled(cmp.Or(c.host, host), now); got != c.stalled {
				t.Errorf("the proxy is stalled: %t, want %t", got, c.stalled)
			}
		})
	}
}

func TestBacklog_KeepsTheStallOfAHostWhileOtherHostsRespond(t *testing.T) {
	var b judgement.Backlog
	b.Add(&progress{}, "shop.test", start)
	b.Add(&progress{}, "shop.test", start)
	b.Remove(&progress{responded: true}, "news.test")
	if !b.IsStalled("shop.test", start.Add(time.Second)) {
		t.Error("the response of another host has ended the stall")
	}
}

func TestHealth_AvoidsAProxyForOneHostUntilItsBackoffIsOver(t *testing.T) {
	s, try := newStore(), tryOf(&judgement.Proxy{}, "shop.test")
	reputation, later := &try.Proxy.Reputation, start.Add(time.Second)
	s.Health.Strike(try, start)
	s.Health.Responded(try, start) // an older try
	if !reputation.IsAvoided(try.Host, start) || reputation.KeepsFailing(try.Host, start) ||
		reputation.IsAvoided(try.Host, later) {
		t.Error("one failure does not avoid the proxy for exactly one second")
	}

	s.Health.Strike(try, later)
	if !reputation.KeepsFailing(try.Host, later) {
		t.Error("a second failure is taken for chance")
	}
}
