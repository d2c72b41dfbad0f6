package affinity

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// shortestLoginID is the least length of a cookie value that can identify a login. It excludes
	// the cookies that many logins share, such as lang=en.
	shortestLoginID = 16
	// maxOwnCookies bounds the cookies of this replica's logins that are kept for one principal. A
	// sample is enough, because a Service that splits one login across replicas splits most logins.
	maxOwnCookies = 16
	// maxOtherCookies bounds, for one principal, the cookies of recent requests that are kept
	// although they belong to no login of this replica.
	maxOtherCookies = 1024
	// comparisonTime is how long after its last use a cookie is compared with the cookies of other
	// replicas. That time covers several reports of both replicas.
	comparisonTime = 10 * time.Second
)

// splitLogins notices the logins that went through another replica of the gateway, and whose
// requests therefore lose their exit in this replica. Each replica reports digests of its logins'
// cookies, and the operator passes them on. It is safe for concurrent use.
type splitLogins struct {
	findings *findings
	// hasPeers says that there are other replicas. A single gateway need not compute digests of
	// cookies.
	hasPeers atomic.Bool

	mu sync.Mutex
	// own has the cookies of this replica's logins.
	own fair.LRU[gatewayapi.CookieDigest, sighting]
	// other has the cookies of recent requests that belong to no login of this replica.
	other fair.LRU[gatewayapi.CookieDigest, sighting]
}

// digestOf returns a digest of a cookie that is the same in every replica. Only a party that knows
// the principal's password can test a guess of the cookie against the digest.
func digestOf(req *pipeline.Request, domain, name, value string) gatewayapi.CookieDigest {
	mac := hmac.New(sha256.New, req.From.Password[:])
	mac.Write([]byte(strings.Join([]string{domain, name, value}, ";")))
	return gatewayapi.CookieDigest(binary.BigEndian.Uint64(mac.Sum(nil)))
}

// observe records the cookies of a request without a session. ofLogin has the names of the
// request's cookies that belong to a login of this replica.
func (s *splitLogins) observe(req *pipeline.Request, ofLogin []string) {
	if !s.hasPeers.Load() {
		return
	}

	for name, value := range cookies(&req.Head, "Cookie") {
		if slices.Contains(ofLogin, name) {
			s.addOwn(req, name, value)
		} else {
			s.add(&s.other, maxOtherCookies, req, name, value)
		}
	}
}

// addOwn records a cookie of a login that this replica keeps on an exit.
func (s *splitLogins) addOwn(req *pipeline.Request, name, value string) {
	s.add(&s.own, maxOwnCookies, req, name, value)
}

func (s *splitLogins) add(
	to *fair.LRU[gatewayapi.CookieDigest, sighting], limit int, req *pipeline.Request, name, value string,
) {
	if len(value) < shortestLoginID || !s.hasPeers.Load() {
		return
	}
	seen, digest := sightingOf(req), digestOf(req, message.RegisteredDomain(req.SiteHost), name, value)
	s.mu.Lock()
	defer s.mu.Unlock()
	to.Put(seen.principal, digest, seen, 1)
	to.Trim(seen.principal, limit)
}

// report adds the digests of this replica's login cookies to r. If they do not all fit, each report
// has a different selection.
func (s *splitLogins) report(r *gatewayapi.Report, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for digest, seen := range s.own.All() {
		switch {
		case now.Sub(seen.at) > comparisonTime:
			s.own.Delete(digest)
		case len(r.LoginCookies) < gatewayapi.MaxLoginCookies:
			r.LoginCookies = append(r.LoginCookies, digest)
		}
	}
}

// compare looks for the logins of other replicas among the recent requests.
func (s *splitLogins) compare(resp *gatewayapi.ReportResponse, now time.Time) {
	s.hasPeers.Store(resp.Gateways > 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, digest := range resp.LoginCookies {
		if seen := s.other.Get(digest); now.Sub(seen.at) <= comparisonTime {
			s.findings.note(gatewayapi.SplitLogin, seen)
		}
	}
}
