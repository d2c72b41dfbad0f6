package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// followTime is how long an ID is kept after a request to which a redirect or a login may return.
const followTime = time.Minute

// dropIfFree gives up e, which can be nil, unless a request may have to return to it. A new ID costs only a handshake.
func (all *vendorExits) dropIfFree(e *vendorExit, now time.Time) {
	if e != nil && !e.neededUntil.After(now) {
		all.giveUp(e)
	}
}

// served follows a normal response through the ID of t, and drops the ID if it is slow or about to meet the site's limit.
func (all *vendorExits) served(t *Try, record *quality.Site, s *site.Summary, now time.Time) {
	e, r := t.vendor, t.request
	e.responses++
	t.proxy.quality.Rotation.Served(e.responses)
	if r.rejectedNew == t.proxy {
		t.proxy.quality.Rotation.URLWorks(t.site.Key, now)
		all.dropIfFixed(t.proxy)
	}
	if r.escapes {
		record.AddressLimit.Escaped()
	}
	mayLogIn := r.query.Page.IsPost && !t.site.RepeatsPost(r.query.Page.Path)
	if r.keepsExit() || mayLogIn || s.Grade == site.Redirected {
		e.neededUntil = now.Add(followTime)
	}
	if record.AddressLimit.Served(e.responses) || record.Speeds.IsClearlySlow(e.Name) {
		all.dropIfFree(e, now)
	}
}

// rejected follows a rejection through the ID of t. If the site is known to limit each address, it drops the ID, so that nothing is paused.
func (all *vendorExits) rejected(t *Try, now time.Time) {
	e, r, sign := t.vendor, t.request, t.rejection.Sign
	earlier := e.responses
	e.responses++

	// A URL that always fails must not count again and again.
	counts := r.escapes || !slices.ContainsFunc(r.rejections, func(before *blocks.Rejection) bool {
		return before.Exit.Disposable && before.Sign == sign && before.Verdict != blocks.ExitRefused
	})
	r.escapes = false
	if counts && (mayBeAddress(sign) || sign.Outcome == site.Unreachable) {
		r.doubtRotation(t, earlier, now)
	}
	if !counts || !mayBeLimit(sign) || r.keepsExit() {
		return
	}
	limit := &t.Performance().site(now).AddressLimit
	limit.Limited(earlier)
	r.escapes = r.escapes || earlier > 0 && limit.IsPossible()
	if r.escapes && limit.Holds() {
		all.dropIfFree(e, now)
	}
}

// mayBeLimit reports whether servers commonly show a rate limit by sign.
func mayBeLimit(sign site.Sign) bool { return sign.Outcome == site.Limited || sign.Name == "503" }

// mayBeAddress reports whether a response with that sign can depend on the address that it is for.
func mayBeAddress(sign site.Sign) bool { return sign.Outcome == site.Refused || mayBeLimit(sign) }
