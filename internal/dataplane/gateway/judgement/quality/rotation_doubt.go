package quality

import (
	"strings"
	"time"
)

const (
	// provenStreak is how many new connections must be rejected, without a page between them,
	// before a proxy with the test result Rotates counts as having a fixed address again.
	provenStreak = 48
	// unprovenStreak is how many new connections must be rejected, without a page between them,
	// before a proxy with the test result MayRotate counts as having a fixed address again.
	unprovenStreak = 3
	// mostCredit bounds the credit of a proxy with the test result MayRotate. The proxy earns one
	// credit with each new connection that is served, and counts as having a fixed address again
	// once its credit is negative.
	mostCredit = 24
	// falseRejectionCost is the credit that a proxy with the test result MayRotate loses for each
	// new connection that is rejected although the URL works. With a negative credit, the proxy
	// counts as having a fixed address again.
	falseRejectionCost = 8
	// slowStartTime bounds how long the concurrent requests through a proxy are limited after it
	// has turned out not to rotate.
	slowStartTime = 15 * time.Second
)

// Rotation says whether a proxy that is not declared as rotating is treated as rotating. A
// rate-limited proxy with a fixed address often gets the test result MayRotate by mistake, so that
// result is dropped as soon as new connections are limited too.
type Rotation struct {
	result RotationResult
	// site is the site at which the test found that the proxy rotates. Only rejections by that site
	// count against the result.
	site   string
	streak int
	credit int
	// pages counts the pages served through the proxy since the result of its rotation test last
	// changed. Each rejection reduces the count by a fraction.
	pages int
	// disproved is when a test's result that the proxy rotates was last dropped as wrong.
	disproved time.Time
	// Generation counts how often a test's result that the proxy rotates has been accepted.
	Generation int
}

// Accept records the result of a rotation test, which was made at the given site to find out
// whether the proxy gives each connection a new address. It reports whether the proxy is treated as
// rotating from now on.
func (r *Rotation) Accept(result RotationResult, site string, now time.Time) bool {
	if result < MayRotate || result == MayRotate && now.Sub(r.disproved) < memory {
		return false
	}
	*r = Rotation{result: result, site: strings.Clone(site), Generation: r.Generation + 1}
	return true
}

// Found reports whether the proxy is treated as rotating, so that each connection through it counts
// as an exit.
func (r *Rotation) Found() bool { return r.result >= MayRotate }

// Unproven reports whether the proxy is only assumed to rotate, without proof.
func (r *Rotation) Unproven() bool { return r.result == MayRotate }

// HasRoom reports whether the proxy may get another request while it has open requests running.
// After a test that has not proved that the proxy rotates, the allowed number grows with each page,
// so that a fixed proxy does not meet its limit again with all waiting requests at once.
func (r *Rotation) HasRoom(open int, now time.Time) bool {
	startsSlowly := r.Unproven() || now.Sub(r.disproved) < slowStartTime
	return !startsSlowly || open < unprovenStreak+r.pages
}

// Served notes that a connection has got a page. responses is the number of responses on that
// connection, including the page.
func (r *Rotation) Served(responses int) {
	r.streak = 0

	if responses == 1 {
		r.credit = min(r.credit+1, mostCredit)
	}
}

// AddPage notes that a page was served through any connection of the proxy, which raises the number
// of requests that may run through it at once.
func (r *Rotation) AddPage() { r.pages++ }

// RejectedOld notes that a site has rejected a connection that it had served before. If the proxy
// really has a fixed address, it has met its rate limit again, so fewer requests may run through it
// at once. open is the number of requests that are running through it.
func (r *Rotation) RejectedOld(open int) { r.pages = min(r.pages, open) * 3 / 4 }

// RejectedNew notes that a site has rejected the first request of a new connection through the
// proxy, which is evidence that the proxy does not rotate.
func (r *Rotation) RejectedNew(site string, now time.Time) {
	if site != r.site {
		return
	}
	r.streak++
	if r.streak >= provenStreak || r.Unproven() && r.streak >= unprovenStreak {
		r.Disprove(now)
	}
}

// URLWorks notes that a request which was rejected on a new connection has been served later, so
// its URL was not the cause.
func (r *Rotation) URLWorks(site string, now time.Time) {
	if site != r.site || !r.Unproven() {
		return
	}
	r.credit -= falseRejectionCost
	if r.credit < 0 {
		r.Disprove(now)
	}
}

// Disprove drops the test's result that the proxy rotates, so that it counts as having a fixed
// address again.
func (r *Rotation) Disprove(now time.Time) { *r = Rotation{disproved: now, Generation: r.Generation} }
