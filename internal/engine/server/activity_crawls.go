package server

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// A gateway reports how many hosts of a crawl it has given up because they served no page, but not
// which ones. A host that exceeds one of these limits cannot be among them.
const (
	// givenUpRequests is the largest number of recent requests that a host may have and still count
	// as given up by a gateway for serving no page. A gateway gives up only hosts with few URLs.
	givenUpRequests = 50
	// givenUpWait is the longest that a request for a host may have waited if the host is to count
	// as given up by a gateway for serving no page. A gateway gives up a host within seconds.
	givenUpWait = 30 * time.Second
)

// crawls relates each host to the other hosts that the same principals request. It keeps principals
// apart, so that one principal's crawl does not hide the problems of another principal's crawl from
// an observer.
type crawls struct {
	hosts map[string]*crawledHost
	// broad has the principals with the finding NeverServed, which says that a gateway has given up
	// some hosts of their crawl of many sites, because those hosts served no page.
	broad map[string]bool
	// served has the principals whose crawls have recently received a page from any site.
	served map[string]bool
}

type crawledHost struct {
	principals  []string
	requests    int64
	served      bool
	longestWait time.Duration
	// lacksExit says that a request for the host is waiting at a gateway, and not merely for the
	// end of an exit's pause or for the result of the gateway's own test request.
	lacksExit bool
	// hasAdvice says that a gateway's finding about the host tells the clients what to change.
	hasAdvice bool
	// isExample says that a gateway has named this host as the example for all hosts of a hosting
	// platform, which share one rate limit.
	isExample bool
}

// crawlsOf returns which hosts each principal requests and how they respond, for the principals
// whose traffic viewer may see.
func (s *trafficRoutes) crawlsOf(viewer *Principal, now time.Time) *crawls {
	c := &crawls{hosts: map[string]*crawledHost{}, broad: map[string]bool{}, served: map[string]bool{}}
	for _, use := range s.o.Activity.HostUses(viewer.observed()) {
		host := c.add(use.Principal, use.Host)
		host.requests += min(use.Requests, maxReportedCount)
		if use.Served > 0 {
			host.served = true
			c.served[use.Principal] = true
		}
	}

	for _, r := range s.findings.current(now) {
		c.addReport(r, viewer.observed())
	}
	for principal := range c.broad {
		for _, b := range s.o.Ledger.Blocks(principal, viewer.sees) {
			c.add(principal, b.Host)
		}
	}
	return c
}

// addReport adds the conclusions about sites and the waiting requests in a gateway's report r that
// belong to principal, or to any principal if principal is empty.
func (c *crawls) addReport(r reportedFindings, principal string) {
	for _, f := range r.findings {
		if principal != "" && f.Principal != principal {
			continue
		}

		host := c.add(f.Principal, f.Host)
		host.hasAdvice = host.hasAdvice || f.Conclusion == gatewayapi.ClientsLeave ||
			f.Conclusion == gatewayapi.RejectsCA || f.Conclusion.AdvisesSession()
		host.isExample = host.isExample || f.Platform != ""
		if f.Conclusion == gatewayapi.NeverServed {
			c.broad[f.Principal] = true
		}
	}

	for _, w := range r.waiting {
		if principal != "" && w.Principal != principal {
			continue
		}
		host := c.add(w.Principal, w.Host)
		host.longestWait = max(host.longestWait, w.Longest.Duration())
		host.lacksExit = host.lacksExit || w.Cause != gatewayapi.ForPause
	}
}

func (c *crawls) add(principal, name string) *crawledHost {
	host := c.hosts[name]
	if host == nil {
		host = &crawledHost{}
		c.hosts[name] = host
	}

	if !slices.Contains(host.principals, principal) {
		host.principals = append(host.principals, principal)
	}
	return host
}

func (h *crawledHost) askedOnlyBy(principals map[string]bool) bool {
	return !slices.ContainsFunc(h.principals, func(p string) bool { return !principals[p] })
}

// othersServe reports whether the host serves no pages now, while each principal that asks for it
// gets pages from other hosts.
func (c *crawls) othersServe(name string) bool {
	host := c.hosts[name]
	return host != nil && !host.served && host.askedOnlyBy(c.served)
}

// neverServed reports whether the named host is among those that a gateway has given up because
// they served no page, which a NeverServed finding only counts. lastPage is zero if the host has
// served no page.
func (c *crawls) neverServed(name string, lastPage time.Time) bool {
	host := c.hosts[name]
	if host == nil || !host.askedOnlyBy(c.broad) {
		return false
	}

	hasServed := host.served || !lastPage.IsZero()
	stillTried := host.requests > givenUpRequests || host.longestWait > givenUpWait || host.hasAdvice || host.isExample

	// If the crawl's requests get no exit for any host, the cause is in the proxies, a Budget or
	// the operator, and not in this host.
	crawlLacksExits := host.lacksExit && !c.othersServe(name)
	return !hasServed && !stillTried && !crawlLacksExits
}
