package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// maintenance tells a site that is down for minutes from one that blocks all exits for as long
// because they have exceeded its limit. Both can send the same server errors, but a block comes back,
// and a site that blocks does not also answer excess requests with short closures.
type maintenance struct {
	// last is the last long outage that counts as maintenance. It shows nothing about a limit.
	last period
	// closedAt is when an exit last worked again after a long closure. It is zero if a limit has
	// closed an exit only briefly since then.
	closedAt time.Time
	// closedWith is the kind of rejection in that closure.
	closedWith site.Sign
}

// addOutage takes an outage that has ended with that kind of rejection, and reports whether it
// counts as maintenance.
func (m *maintenance) addOutage(outage period, sign site.Sign) bool {
	if outage.ended.Sub(outage.began) < pace.LongClosure || isAimedAtClient(sign) {
		return false
	}

	isRepeated := outage.began.Sub(m.closedAt) <= outageMemory && model.LooksAlike(sign, m.closedWith)
	m.closedAt = outage.ended
	m.closedWith = sign
	if !isRepeated {
		m.last = outage
	}
	return !isRepeated
}

// addLimit takes an episode that has shown a limit.
func (m *maintenance) addLimit(ep *episode) {
	m.closedAt = time.Time{}
	if ep.reopened.Sub(ep.began) >= pace.LongClosure {
		m.closedAt = ep.reopened
		m.closedWith = ep.sign
	}
}

// overlaps reports whether the exit of ep was closed during the last maintenance. The length of ep
// then says nothing, even if a limit has begun it.
func (m *maintenance) overlaps(ep *episode) bool {
	return ep.began.Before(m.last.ended) && ep.reopened.After(m.last.began)
}

// isAimedAtClient reports whether the site has chosen to reject the client, as opposed to failing.
func isAimedAtClient(sign site.Sign) bool {
	return sign.Outcome == site.Limited || sign.Outcome == site.Refused
}
