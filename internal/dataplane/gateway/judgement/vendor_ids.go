package judgement

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// maxSitesPerID bounds the sites whose evidence is removed together with a vendor's exit ID. At
// further sites, the evidence expires by itself.
const maxSitesPerID = 8

// VendorID is what is known about one exit of a rotating proxy. The zero value knows nothing.
type VendorID struct {
	// responses counts the responses to clients' requests through the exit.
	responses int
	// sites has the keys of the sites whose records hold evidence about the exit.
	sites []blocks.Key
}

// AddSite notes that the record of the site with that key holds evidence about this exit, so that
// the evidence can be removed together with the exit.
func (id *VendorID) AddSite(key blocks.Key) {
	if len(id.sites) < maxSitesPerID && !slices.Contains(id.sites, key) {
		id.sites = append(id.sites, key)
	}
}

// ForgetID removes the evidence about an ID of proxy that will never be used again.
func (s *Store) ForgetID(id *VendorID, name string, proxy *gatewayapi.Proxy) {
	for _, key := range id.sites {
		s.Sites.Get(key).Observe(blocks.Disposal{ID: name}, time.Time{})
		if record := s.Performance.table.Find(quality.Key{
			Namespace: key.Namespace,
			Site:      key.Site,
			Tier:      proxy.Tier,
			Vendor:    proxy.ID,
		}); record != nil {
			record.Speeds.Forget(name)
		}
	}
}

// Renewal says what the next try of a request should find out about the exit IDs of a rotating
// proxy, after the request's earlier rejections.
type Renewal struct {
	// Escapes says that an exit ID of a rotating proxy has just met the site's rate limit, and that
	// the next try takes a new ID to see whether that helps.
	Escapes bool
	// RejectedNew says that the site has rejected the very first request through an exit ID of a
	// rotating proxy.
	RejectedNew bool
}

// servedID records a normal response through the vendor's exit ID of sub. It asks for a new ID if
// this ID is slow, or is about to meet the site's limit.
func servedID(sub *Subject, record *quality.Site, earlier Renewal, now time.Time) Effects {
	id, rotation := sub.VendorID, &sub.Proxy.quality.Rotation
	id.responses++
	rotation.Served(id.responses)
	if earlier.RejectedNew {
		rotation.URLWorks(sub.Site.Key, now)
	}
	if earlier.Escapes {
		record.AddressLimit.Escaped()
	}

	isUsedUp := record.AddressLimit.Served(id.responses)
	return Effects{RenewID: isUsedUp || record.Speeds.IsClearlySlow(sub.ExitID), MayBeFixed: earlier.RejectedNew}
}

// IDRejection is a site's rejection of a request that has used an exit ID of a rotating proxy.
type IDRejection struct {
	blocks.Rejection
	// Escaped says that the try has taken a new exit ID to see whether that avoids the site's limit
	// (Renewal.Escapes).
	Escaped bool
	// KeepsExit says that the request must stay on one exit, because it belongs to a session or a
	// login, or follows a redirect.
	KeepsExit bool
	// Load counts the open tries of the proxy.
	Load int
}

// RejectedID records a rejection through the vendor's exit ID of sub. If the site is known to limit
// each address, the ID is replaced with a new one, so that nothing is paused.
func (p *Performance) RejectedID(sub *Subject, r IDRejection, now time.Time) (next Renewal, effects Effects) {
	earlier := sub.VendorID.responses
	sub.VendorID.responses++

	// A URL that always fails must not count again and again.
	isRepeated := slices.ContainsFunc(r.Earlier, func(before *blocks.RejectedTry) bool {
		return before.Exit.Rotating && before.Sign == r.Sign && before.Verdict != blocks.ExitRefused
	})
	if isRepeated && !r.Escaped {
		return next, effects
	}
	if mayDependOnAddress(r.Sign) || r.Sign.Outcome == site.Unreachable {
		next, effects = doubtRotation(sub, earlier, r.Load, now)
	}
	if !isUsualForLimits(r.Sign) || r.KeepsExit {
		return next, effects
	}
	limit := &p.Site(sub, now).AddressLimit
	limit.Limited(earlier)
	if earlier > 0 && limit.IsPossible() {
		next.Escapes = true
	}
	if next.Escapes && limit.Holds() {
		effects.RenewID = true
	}
	return next, effects
}

// isUsualForLimits reports whether sign is a kind of response with which servers commonly signal a
// rate limit.
func isUsualForLimits(sign site.Sign) bool { return sign.Outcome == site.Limited || sign.Name == "503" }

// mayDependOnAddress reports whether that kind of rejection can depend on the address of the exit.
func mayDependOnAddress(sign site.Sign) bool {
	return sign.Outcome == site.Refused || isUsualForLimits(sign)
}
