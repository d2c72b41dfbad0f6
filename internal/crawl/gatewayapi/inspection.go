package gatewayapi

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"

// SignPath takes a SignRequest and returns a SignResponse.
const SignPath = Prefix + "sign"

// SignRequest asks for an intermediate certificate, with which a gateway signs the certificates
// that its clients see.
type SignRequest struct {
	// PublicKey is in PKIX DER form.
	PublicKey []byte `json:"publicKey"`
}

// SignResponse holds the intermediate certificate and then the chain of the CA that has signed it,
// in DER form.
type SignResponse struct {
	Chain [][]byte `json:"chain"`
}

// Sites is the complete list of Site resources in an Update. It replaces the list that the gateway has.
type Sites struct {
	All []*site.Spec `json:"all"`
}

// PoolGroup is the prefix of Proxy.Group for the members of a pool, and SourceGroup is the prefix
// for the entries of an imported list.
const (
	PoolGroup   = "pool/"
	SourceGroup = "source/"
)

// Ban says that a site has refused an exit. It has the same effect as a client that reports the
// exit as banned.
type Ban struct {
	// Name and ID identify the proxy.
	Name      string `json:"name"`
	ID        string `json:"id"`
	Principal string `json:"principal"`
	Host      string `json:"host"`
	// Trial says that no exit can reach the site, so the ban only serves to get a new address,
	// because only that can tell a firewall from an outage. The operator ignores such a ban within
	// TrialInterval of the last one in the same pool.
	Trial bool `json:"trial,omitzero"`
	// TrialAfter is set instead of Trial if the site refuses every exit of the pool, and the ban
	// only serves to try a new address. It is how long the gateway has waited before this trial.
	// The operator ignores the ban if the pool has had a trial for that site in that time, so that
	// several gateways together buy no more than one new address.
	TrialAfter Millis `json:"trialAfter,omitzero"`
}

// BlockedGroup says that a site refuses every exit of a group.
type BlockedGroup struct {
	Namespace string `json:"namespace"`
	Group     string `json:"group"`
	// Host is one host of the site.
	Host string `json:"host"`
	// Principal made the request that showed the group to be blocked.
	Principal string `json:"principal"`
	// NextTrial is how long it is until a request tests whether the site still blocks this group of
	// proxies.
	NextTrial Millis `json:"nextTrial,omitzero"`
	// ByVendor says that the group's vendor does not allow the site, which has refused nothing.
	ByVendor bool `json:"byVendor,omitzero"`
}

// These constants bound the lengths of Report.Blocked and Report.Bans.
const (
	MaxBlockedGroups = 1000
	MaxBans          = 10_000
)

// Unban says that the cooldowns of a proxy were cleared, so that gateways forget their evidence
// against that proxy and its group.
type Unban struct {
	// Name is the name of the proxy.
	Name string `json:"name"`
	// Target is the site whose cooldowns were cleared. Empty means every target.
	Target string `json:"target,omitzero"`
}

// These keys of Usage.Rejections are for tries that have a price per request, and that have failed
// for a reason other than the site.
const (
	VendorLimit = "vendor limit"
	VendorError = "vendor error"
	NoResponse  = "no response"
)

// IsSitesSign reports whether a key of Usage.Rejections says something about the site, as opposed
// to the vendor.
func IsSitesSign(sign string) bool {
	return sign != VendorLimit && sign != VendorError && sign != NoResponse
}

// Results counts inspected requests and their responses.
type Results struct {
	// OK, Banned and RateLimited count each request once, by the response that the client got.
	OK          int64 `json:"ok,omitzero"`
	Banned      int64 `json:"banned,omitzero"`
	RateLimited int64 `json:"rateLimited,omitzero"`
	// Tries counts all responses through the proxy, including those to retried requests and to
	// control requests. With a price per request, it also counts the tries without a response.
	// BlockedTries counts the responses that were banned or rate limited.
	Tries        int64 `json:"tries,omitzero"`
	BlockedTries int64 `json:"blockedTries,omitzero"`
}

// Add adds more to r.
func (r *Results) Add(more Results) {
	r.OK += more.OK
	r.Banned += more.Banned
	r.RateLimited += more.RateLimited
	r.Tries += more.Tries
	r.BlockedTries += more.BlockedTries
}
