package quality

import (
	"strings"
	"time"
)

const (
	// An entry that Rotates counts as fixed again after provenStreak rejections of new connections
	// without a page between them, and one that MayRotate after unprovenStreak.
	provenStreak, unprovenStreak = 48, 3
	// An entry that MayRotate earns a credit with each new connection that is served, up to
	// mostCredit. It pays falseRejectionCost for each that is rejected although the URL works.
	mostCredit, falseRejectionCost = 24, 8
	// slowStartTime bounds how long the load of a proxy is limited once it counts as fixed again.
	slowStartTime = 15 * time.Second
)

// Rotation says whether a proxy that is not declared as rotating is treated so. A limited proxy
// with a fixed address often passes for one that MayRotate, so that result is dropped as soon as
// new connections are limited too.
type Rotation struct {
	result RotationResult
	// site has shown it, and only its rejections count.
	site           string
	streak, credit int
	// pages counts those since the result has changed. Each rejection takes a part off.
	pages int
	// disproved is when a result was last dropped.
	disproved time.Time
	// Generation counts the results that have been accepted.
	Generation int
}

// Accept takes the result of a test at that site, and reports whether the proxy is treated as
// rotating from now on.
func (r *Rotation) Accept(result RotationResult, site string, now time.Time) bool {
	if result < MayRotate || result == MayRotate && now.Sub(r.disproved) < memory {
		return false
	}
	*r = Rotation{result: result, site: strings.Clone(site), Generation: r.Generation + 1}
	return true
}

// Found reports whether each connection through the proxy counts as an exit.
func (r *Rotation) Found() bool { return r.result >= MayRotate }

// Unproven reports whether that is only assumed.
func (r *Rotation) Unproven() bool { return r.result == MayRotate }

// HasRoom reports whether the proxy may get another request beside so many. After a test that has
// not shown it to rotate, that number grows with each page, so that a fixed proxy does not meet its
// limit again with all waiting requests at once.
func (r *Rotation) HasRoom(open int, now time.Time) bool {
	startsSlowly := r.Unproven() || now.Sub(r.disproved) < slowStartTime
	return !startsSlowly || open < unprovenStreak+r.pages
}

// Served notes that a connection has now got so many responses, of which the last is a page.
func (r *Rotation) Served(responses int) {
	r.streak = 0

	if responses == 1 {
		r.credit = min(r.credit+1, mostCredit)
	}
}

// AddPage notes a page through any connection.
func (r *Rotation) AddPage() { r.pages++ }

// RejectedOld notes that a site has rejected a connection that it had served. A fixed proxy has
// then met its limit again.
func (r *Rotation) RejectedOld(open int) { r.pages = min(r.pages, open) * 3 / 4 }

// RejectedNew notes that a site has rejected the first request of a connection.
func (r *Rotation) RejectedNew(site string, now time.Time) {
	if site != r.site {
		return
	}
	r.streak++
	if r.streak >= provenStreak || r.Unproven() && r.streak >= unprovenStreak {
		r.Disprove(now)
	}
}

// URLWorks notes that such a request has been served later.
func (r *Rotation) URLWorks(site string, now time.Time) {
	if site != r.site || !r.Unproven() {
		return
	}
	r.credit -= falseRejectionCost
	if r.credit < 0 {
		r.Disprove(now)
	}
}

// Disprove makes the proxy count as fixed again.
func (r *Rotation) Disprove(now time.Time) { *r = Rotation{disproved: now, Generation: r.Generation} }
