package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// This file has the rules for a site that limits guests but not logins. Controls carry no credentials, so they use up the guests' quota,
// and their 429 would then pause an exit that still serves the login.

// shortestGuestPause is how long an exit gets no control after such a 429, unless that states a later end.
const shortestGuestPause = 10 * time.Second

// hasMetGuestQuota reports whether c says nothing about the login whose request has caused q.
func (o *observation) hasMetGuestQuota(x *exit, q *Check, c *ControlResult) bool {
	if c.Outcome != site.Limited || len(q.waiting) == 0 {
		return false
	}
	limitsClients := o.now.Sub(o.site.history.toldToWait) <= meansLimit.lifetime()
	return q.waiting[0].Login != 0 && x.served && !x.rejectionRun.confirmed && !limitsClients
}

// sparesGuestQuota reports whether r gets no control. Several refused URLs in a row get one again, because the exit may have been banned.
func (o *observation) sparesGuestQuota(x *exit, r *RejectedTry) bool {
	return x.guestQuotaEnds.After(o.now) && r.Login != 0 && r.Sign.Outcome != site.Limited && len(x.episode.urls) < rejectionsToBan
}

// withoutGuestQuota ends q, which can have no control.
func (o *observation) withoutGuestQuota(x *exit, q *Check) {
	if x.rejectionRun.sign.Outcome == site.Refused && len(x.episode.urls) < rejectionsToBan {
		o.unexplained(x, q, Diagnosis{Verdict: Forbidden, ExitNotCleared: true})
		return
	}
	o.withoutControl(x, q)
}
