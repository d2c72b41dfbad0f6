package server

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// cookieTable passes the digests of login cookies between the gateways. The zero value is empty.
type cookieTable struct {
	mu        sync.Mutex
	byGateway map[string]reportedCookies
}

type reportedCookies struct {
	at      time.Time
	digests []gatewayapi.CookieDigest
}

// exchange takes the digests of a gateway's report, and returns digests of the other gateways. If they do not all fit, each response
// has other ones.
func (t *cookieTable) exchange(gateway string, r *gatewayapi.Report, now time.Time) (others []gatewayapi.CookieDigest) {
	if !replacesState(r) {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byGateway == nil {
		t.byGateway = map[string]reportedCookies{}
	}
	maps.DeleteFunc(t.byGateway, func(id string, old reportedCookies) bool {
		return id == gateway || now.Sub(old.at) > lease.GatewaySilence
	})
	for _, reported := range t.byGateway {
		others = append(others, firstOf(reported.digests, gatewayapi.MaxLoginCookies-len(others))...)
	}
	if len(r.LoginCookies) > 0 && !r.Leaving {
		t.byGateway[gateway] = reportedCookies{now, slices.Clone(firstOf(r.LoginCookies, gatewayapi.MaxLoginCookies))}
	}
	return others
}
