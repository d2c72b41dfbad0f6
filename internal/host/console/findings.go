package console

import (
	"cmp"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// A site has a finding if one request in troubleShare is blocked or fails, and at least
	// minTrouble do or all of them.
	troubleShare, minTrouble = 5, 10
	// longWait is the number of seconds in a queue from which it is a finding. Shorter queues are
	// the purpose of pacing.
	longWait = 10
)

// finding is a banner on the page of a site. It explains the figures there, and need not call for
// attention.
type finding struct{ Tone, What, Cause string }

// findings says why the crawl of a site is blocked or slow. It says nothing about exits unless they
// have been counted.
func (s *siteRow) findings() (found []finding) {
	note := func(tone, what, cause string) {
		found = append(found, finding{tone, what, cause})
	}
	for _, g := range s.Blocked {
		if g.ByVendor {
			note("bad", s.Key+": "+prohibition(g), "Requests use other proxies if there are any.")
			continue
		}
		if diagnosis.BypassesBlocks(s.Now) { // The banner about the site says so, and names the tier.
			continue
		}
		note("bad", s.Key+" blocks "+diagnosis.GroupInWords(diagnosis.GroupName(g.Namespace+"/"+g.Group, withoutNamespace)),
			"It has blocked several of these exits in a row, so requests use other proxies if there are any.")
	}

	if s.Exits > 0 && s.toneOfExits() != "ok" && len(s.Blocked) == 0 {
		note(s.toneOfExits(), s.Key+" has "+plural(s.Usable, "usable exit", "usable exits"), s.Reasons()+".")
	}

	// Without traffic, it is normal that a pool which scales on demand has no proxy.
	if s.counted && s.Exits == 0 && (s.failsAll() || s.Now.Failures > 0) {
		note("bad", s.Key+" has no usable exit", "No proxy is available. The Proxies page says why.")
	}

	responded := diagnosis.Responded(s.Results, s.Failures)
	switch r := s.Results; {
	case s.RefusesAll():
		cause := fmt.Sprintf("The site is reachable, but %s ended banned, forbidden or rate limited.",
			plural(int(r.Blocked()), "request", "requests"))
		note("bad", s.Key+" has served no page", cause)
	case r.Blocked() >= minTrouble && r.Blocked()*troubleShare >= responded:
		cause := fmt.Sprintf("Of %s inspected requests, %s ended banned or forbidden, and %s rate limited.",
			count(float64(responded)), count(float64(r.Banned)), count(float64(r.RateLimited)))
		note("warn", s.Key+" blocks "+percent(float64(r.Blocked()), float64(responded))+" of the requests", cause)
	}

	if s.failsAll() || s.Failures >= minTrouble && s.Failures*troubleShare >= s.Connections {
		cause := "The recent requests below show why."
		note("warn", percent(float64(s.Failures), float64(s.Connections))+" of the requests to "+s.Key+" fail", cause)
	}

	if q := s.Queue(); q != nil && q.WaitSeconds >= longWait {
		cause := fmt.Sprintf("The queue has %s, and the first has waited for %.0f seconds.",
			plural(int(q.Waiting), "request", "requests"), q.WaitSeconds)
		note("warn", "Requests to "+cmp.Or(q.Platform, s.Key)+q.Section+" wait for its rate limit", cause)
	}
	return found
}

func prohibition(g client.BlockedGroup) string { return diagnosis.Prohibition(g, withoutNamespace) }

func (p poolRow) findings() (found []finding) {
	tone := "warn"
	if p.State().Tone == "bad" {
		tone = "bad"
	}

	for _, c := range p.Problems() {
		found = append(found, finding{tone, "Pool " + p.Name + ": " + c.Reason, c.Message})
	}
	for _, at := range p.Status.Placements {
		if at.Failure != nil && len(found) == 0 {
			found = append(found, finding{
				"warn", "Pool " + p.Name + " cannot use placement " + at.Name,
				at.Failure.Reason + ": " + at.Failure.Message,
			})
		}
	}
	return found
}
