package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// statedWaits tells a quota from a penalty, although a site can announce both with the same fields.
// The reset of a quota is nearer the later it is used up, while a penalty always has the same
// length. Only a quota's period says what rate the site allows.
type statedWaits struct {
	// first is the wait that the site stated in its first rejection when the quota was last used up.
	first time.Duration
	// ends is when the wait in the field first is over. Waits that the site states before then are
	// ignored.
	ends time.Time
	// isPenalty says that the site has stated the same first wait the last two times that the quota
	// was used up.
	isPenalty bool
}

// add takes the wait that a rejection has stated. It leaves out short waits, which are often equal
// because they are rounded to seconds.
func (w *statedWaits) add(wait time.Duration, now time.Time) {
	if wait < model.LongEnd || now.Before(w.ends) {
		return
	}
	*w = statedWaits{first: wait, ends: now.Add(wait), isPenalty: (wait - w.first).Abs() < time.Second}
}

// areLong reports whether the site has ever stated a long wait for its quota.
func (w *statedWaits) areLong() bool { return w.first > 0 }

// showQuota reports whether a limit with that kind of rejection is a quota, and not a penalty of
// fixed length. The result is gatewayapi.Limit.Quota.
func (w *statedWaits) showQuota(sign site.Sign) bool { return sign.Quota && !w.isPenalty }

// provesQuota reports whether r is the last page of an exit's quota, from which a rate must be learned.
// No retry follows such a page to show that its URL works. Without a rate, each period would begin with
// a burst and end with a pause, which harms clients only if it is long.
func (m moment) provesQuota(r *RejectedTry) bool {
	mayBeLogin := r.Login != 0 && !m.knows(meansLimit, r.Sign)
	return r.Sign == site.UsedUpQuota && !mayBeLogin && m.site.history.quotaWaits.areLong()
}
