package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// firstVendorPause is the length of the first pause after a vendor's limit responses, which may
	// have been chance. The pause doubles with each test request that meets the limit again.
	firstVendorPause = 2 * time.Second
	// longestVendorPause bounds the doubling of a pause.
	longestVendorPause = time.Minute
	// billedVendorPause is the shortest pause after a vendor's rate limit if each request that
	// tests the limit costs money, and if the limit responses cannot be put down to chance.
	billedVendorPause = 20 * time.Second
	// shortestSeries is how many limit responses in a row it takes to rule out chance.
	shortestSeries = 3
	// pagesPerLimit is how many served pages cancel one limit response in the count of a series. A
	// vendor that rejects more than one request in five therefore causes pauses, even if some pages
	// pass between its limits.
	pagesPerLimit = 4
	// longestRetryAfter bounds the pause that a vendor can ask for.
	longestRetryAfter = 10 * time.Minute
	// vendorTestTime is how long other requests keep waiting while the first request after a pause
	// tests whether the vendor's rate limit has ended. They need not wait for its page: a vendor
	// reports its limit at once, while a page can take minutes.
	vendorTestTime = 2 * time.Second
	// headStart is how much sooner the pause of a vendor's whole account ends than the pause of the
	// host that has met the limit. Requests to other hosts then test the account, so a site that
	// imitates the vendor's response cannot keep them waiting.
	headStart = time.Second
	// maxVendorPauses bounds the pauses that are remembered for one principal.
	maxVendorPauses = 1000
)

// vendorPause is the state of one rate limit of a proxy vendor. The zero value is open, which lets
// requests through.
//
//	open --limits--> paused --until--> due --request--> testing --vendorTestTime--> open
//
// Vendors reject some requests at any rate, so a single limit response starts no pause. A pause
// starts with the second limit response to one request, with a series of limit responses, or with a
// limit response to the test request after a pause. A page that was requested after the pause
// returns any state to open.
type vendorPause struct {
	// length is the length of the last pause, or 0 if the vendor has served a page since.
	length time.Duration
	until  time.Time
	// testedUntil is until when other requests wait while the first request after the pause tests
	// the vendor's limit. It is zero before that request.
	testedUntil time.Time
	// series counts the vendor's recent limit responses, less one for every pagesPerLimit pages.
	series float64
}

// end returns until when requests must wait, which can be in the past.
func (p vendorPause) end() time.Time { return policy.Later(p.until, p.testedUntil) }

func (p *vendorPause) postpone(until time.Time) { p.until = policy.Later(p.until, until) }

// afterLimit returns the state of the pause after the vendor's limit response l.
func (p vendorPause) afterLimit(l *vendorLimit, now time.Time) vendorPause {
	p.series++
	if now.Sub(p.until) > longestVendorPause { // The earlier limit is long over.
		p.length = 0
	}

	// Limit responses arrive sooner than pages, so a burst of many requests begins with a few limit
	// responses in a row. They count as a series, which starts a pause, only once they outnumber
	// the requests that may still succeed.
	isSeries := p.series >= shortestSeries && p.series > float64(l.otherTries)
	isFailedTest := l.sent.Before(p.testedUntil)
	length := backoff.Doubling{First: firstVendorPause, Limit: longestVendorPause}.Next(p.length)
	switch {
	case l.sent.Before(p.until):
		// Requests that meet the vendor's limit at the same time cause only one pause, but they can
		// show that the limit was not met by chance.
		if !isSeries || !l.billed || p.length >= billedVendorPause {
			return p
		}
		length = billedVendorPause
	case !l.repeated && !isSeries && !isFailedTest:
		return p
	case l.billed && (isSeries || p.length > 0):
		length = max(length, billedVendorPause)
	}
	return vendorPause{length: length, until: policy.Later(p.until, now.Add(length)), series: p.series}
}

// afterPage returns the state of the pause after the site has responded, through the vendor, to a
// request that was sent at the time sent. Any such response makes the next pause short again, even
// if its request was sent before the end of the pause. With slow pages, the pauses under a steady
// limit would otherwise grow to longestVendorPause.
func (p vendorPause) afterPage(sent time.Time) vendorPause {
	p.length = 0
	p.series = max(p.series-1.0/pagesPerLimit, 0)
	if p.until.IsZero() || sent.Before(p.until) {
		return p
	}
	// The limit responses that have caused this pause must not make the next single limit response
	// count as a series, which would start another pause.
	return vendorPause{series: min(p.series, 1)}
}

// vendorScope is what a vendor limits. host is empty for the whole account.
type vendorScope struct{ proxyID, host string }

func scopesOf(proxyID, host string) [2]vendorScope {
	return [2]vendorScope{{proxyID: proxyID}, {proxyID: proxyID, host: host}}
}

// vendorLimit is a response in which a proxy vendor has reported a rate limit of its own, and not
// of the site.
type vendorLimit struct {
	response  *proxyspec.VendorError
	principal string
	proxyID   string
	host      string
	sent      time.Time
	// billed says that the vendor has charged for the request.
	billed bool
	// repeated says that an earlier try of the request has also met a vendor's rate limit.
	repeated bool
	// otherTries counts the other open tries through the proxy.
	otherTries int
}

// vendorPauses has the pauses for the rate limits that proxy vendors have reported as their own.
// They apply to all principals, and say nothing about a site.
type vendorPauses struct {
	byScope fair.LRU[vendorScope, vendorPause]
}

func (all *vendorPauses) any() bool { return all.byScope.Size() > 0 }

// end returns until when a request for host must keep away from a proxy, which can be in the past.
func (all *vendorPauses) end(proxyID, host string) (end time.Time) {
	for _, scope := range scopesOf(proxyID, host) {
		end = policy.Later(end, all.byScope.Get(scope).end())
	}
	return end
}

// limited counts l for the host, and also for the account if the limit applies to the whole account.
func (all *vendorPauses) limited(l vendorLimit, now time.Time) {
	scopes := scopesOf(l.proxyID, l.host)
	ofHost := all.byScope.Get(scopes[1]).afterLimit(&l, now)
	if l.response.RetryAfter > 0 {
		ofHost.postpone(now.Add(min(l.response.RetryAfter, longestRetryAfter)))
	}

	if l.response.Meaning == proxyspec.AccountLimited {
		ofAccount := all.byScope.Get(scopes[0]).afterLimit(&l, now)
		// The account's pause belongs to no principal, so that the hosts of one principal cannot
		// evict it.
		all.byScope.Put("", scopes[0], ofAccount, 1)
		all.byScope.Trim("", maxVendorPauses)
		if ofAccount.until.After(now) {
			ofHost.postpone(ofAccount.until.Add(headStart))
		}
	}

	all.byScope.Put(l.principal, scopes[1], ofHost, 1)
	all.byScope.Trim(l.principal, maxVendorPauses)
}

// sending records that a request is being sent through the proxy. The first request after a pause
// tests whether the vendor's rate limit has ended.
func (all *vendorPauses) sending(proxyID, host string, now time.Time) {
	for _, scope := range scopesOf(proxyID, host) {
		if p := all.byScope.Get(scope); !p.until.IsZero() && p.testedUntil.IsZero() {
			p.testedUntil = now.Add(vendorTestTime)
			all.replace(scope, p)
		}
	}
}

// served records that the site has responded to a request, which was sent at the time sent.
func (all *vendorPauses) served(proxyID, host string, sent time.Time) {
	for _, scope := range scopesOf(proxyID, host) {
		if p := all.byScope.Get(scope).afterPage(sent); p != (vendorPause{}) {
			all.replace(scope, p)
		} else {
			all.byScope.Delete(scope)
		}
	}
}

// replace overwrites an existing pause. The entry still counts for the principal that it was first
// stored for.
func (all *vendorPauses) replace(scope vendorScope, p vendorPause) { all.byScope.Put("", scope, p, 1) }
