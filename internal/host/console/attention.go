package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// A site needs attention if one request in troubleShare is blocked or fails, and at least minTrouble do.
	troubleShare, minTrouble = 5, 10
	// longWait is the number of seconds in a queue from which it needs attention. Shorter queues are the purpose of pacing.
	longWait = 10
)

// finding is something that needs a person.
type finding struct{ Tone, What, Cause, Link string }

// needsAttention returns the findings, the worst first.
func needsAttention(v *view, proxies []client.Proxy, pools []poolRow, sites []*siteRow) (found []finding) {
	providers := peek(v, v.c.feeds.providers).value // many users may not list them, because they are cluster-scoped
	for i := range providers {
		p := providerRow{ProviderHealth: &providers[i]}
		for _, c := range p.Problems() {
			found = append(found, finding{"bad", "Provider " + p.Name + ": " + c.Reason, c.Message, v.To("/providers", "provider", p.Name)})
		}
	}
	for _, b := range peek(v, v.c.feeds.budgets).value {
		found = append(found, b.findings(v.To("/costs"))...)
	}
	for _, s := range sites {
		switch t := s.Trouble; {
		case t == nil && s.hopeless:
			continue
		case t == nil:
		case len(t.Warnings) > 0:
			found = append(found, finding{"bad", "Check the pages of " + s.Key, t.Sentence() + ".", v.To("/sites/" + s.Key)})
		case t.Stalled:
			found = append(found, finding{"bad", "The crawl of " + t.Name() + " has stalled", t.Sentence() + ".", v.To("/sites/" + s.Key)})
		case t.ClientsLeave:
			found = append(found, finding{"warn", "Clients time out in the queue for " + s.Key, t.Sentence() + ".", v.To("/sites/" + s.Key)})
		}
		found = append(found, s.findings(v)...)
	}
	for _, p := range pools {
		found = append(found, p.findings(v.To("/pools", "pool", p.Key()))...)
	}
	found = append(found, proxyFindings(v, proxies)...)
	slices.SortStableFunc(found, func(a, b finding) int { return cmp.Compare(a.Tone, b.Tone) }) // "bad" sorts before "warn"
	return found
}

// findings says why the crawl of a site is blocked or slow. It says nothing about exits unless they have been counted.
func (s *siteRow) findings(v *view) (found []finding) {
	note := func(tone, what, cause string) {
		if isHost(s.Key) {
			found = append(found, finding{tone, what, cause, v.To("/sites/" + s.Key)})
		}
	}
	for _, g := range s.Blocked {
		note("bad", s.Key+" blocks "+groupInWords(g.Group), "It has refused several of these exits in a row, so requests use other proxies if there are any.")
	}
	if s.Exits > 0 && s.toneOfExits() != "ok" && len(s.Blocked) == 0 {
		cause := fmt.Sprintf("%s of %s are in cooldown after bans or rate limits.", count(float64(s.Exits-s.Usable)), plural(s.Exits, "exit", "exits"))
		note(s.toneOfExits(), s.Key+" has "+plural(s.Usable, "usable exit", "usable exits"), cause)
	}
	responded := diagnosis.Responded(s.Results, s.Failures)
	switch r := s.Results; {
	case s.RefusesAll():
		cause := fmt.Sprintf("The site is reachable, but %s ended banned, forbidden or rate limited.", plural(int(r.Blocked()), "request", "requests"))
		note("bad", s.Key+" has served no page", cause)
	case r.Blocked() >= minTrouble && r.Blocked()*troubleShare >= responded:
		cause := fmt.Sprintf("Of %s inspected requests, %s ended banned or forbidden, and %s rate limited.", count(float64(responded)), count(float64(r.Banned)), count(float64(r.RateLimited)))
		note("warn", s.Key+" blocks "+percent(float64(r.Blocked()), float64(responded))+" of the requests", cause)
	}
	if s.Failures >= minTrouble && s.Failures*troubleShare >= s.Connections {
		cause := "The gateway or the site returned an error, a body broke off, or the client left. The recent requests show which."
		note("warn", percent(float64(s.Failures), float64(s.Connections))+" of the requests to "+s.Key+" fail", cause)
	}
	if q := s.Queue(); q != nil && q.WaitSeconds >= longWait {
		cause := fmt.Sprintf("The queue has %s, and the first has waited for %.0f seconds.", plural(int(q.Waiting), "request", "requests"), q.WaitSeconds)
		note("warn", "Requests to "+cmp.Or(q.Platform, s.Key)+q.Section+" wait for its rate limit", cause)
	}
	return found
}

func (p poolRow) findings(link string) (found []finding) {
	tone := "warn"
	if p.State().Tone == "bad" {
		tone = "bad"
	}
	for _, c := range p.Problems() {
		found = append(found, finding{tone, "Pool " + p.Name + ": " + c.Reason, c.Message, link})
	}
	for _, at := range p.Status.Placements {
		if at.Failure != nil && len(found) == 0 {
			found = append(found, finding{"warn", "Pool " + p.Name + " cannot use placement " + at.Name, at.Failure.Reason + ": " + at.Failure.Message, link})
		}
	}
	return found
}

// proxyFindings names the worst few proxies, and counts the other ones that are failed or unhealthy.
func proxyFindings(v *view, proxies []client.Proxy) (found []finding) {
	unnamed, causes := map[badge]int{}, peek(v, v.c.feeds.causes).value
	for i := range proxies {
		unnamed[stateOf(&proxies[i])]++
	}
	for _, p := range troubled(proxies) {
		state, key := stateOf(p), p.Namespace+"/"+p.Name
		if unnamed[state]--; state != stateStarting || causes[key] != "" {
			what := map[badge]string{stateFailed: " has failed", stateUnhealthy: " is unhealthy", stateStarting: " cannot start"}[state]
			if state == stateFailing {
				what = " at " + addressOf(p) + " is failing"
			}
			found = append(found, finding{"warn", "Proxy " + p.Name + what, cmp.Or(p.Exhausted, causes[key], p.Failure, "Unavailable: "+p.Unavailable), v.To("/proxies/" + key)})
		}
	}
	for _, state := range []badge{stateFailed, stateFailing, stateUnhealthy} {
		if name := strings.ToLower(state.Label); unnamed[state] > 0 {
			what := plural(unnamed[state], "more "+name+" proxy", "more "+name+" proxies")
			found = append(found, finding{"warn", what, "The page of each one shows the cause.", v.To("/proxies", "state", name)})
		}
	}
	return found
}

// troubled returns the maxCauses proxies that are most likely to have a problem.
func troubled(proxies []client.Proxy) (worst []*client.Proxy) {
	for _, state := range []badge{stateFailed, stateFailing, stateUnhealthy, stateStarting} {
		for i := range proxies {
			if len(worst) < maxCauses && stateOf(&proxies[i]) == state {
				worst = append(worst, &proxies[i])
			}
		}
	}
	return worst
}
