package gatewayapi

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"

// RecentPath takes a RecentResponse. Gateways keep their recent requests to themselves until an Update has a RecentQuery, so that nothing
// is encoded while nobody is looking.
const RecentPath = Prefix + "recent"

// Bounds of RecentQuery.Limit, of RecentRequest.Tries, and of the bytes of RecentRequest.Path.
const (
	MaxRecent      = 1000
	MaxRecentTries = 16
	MaxRecentPath  = 256
)

// MaxUnusable bounds the names in RecentResponse.Unusable, for all hosts together.
const MaxUnusable = 10_000

// RecentQuery asks a gateway for the requests that have ended last. Empty fields select all.
type RecentQuery struct {
	// ID is repeated in the response.
	ID        string `json:"id"`
	Principal string `json:"principal,omitzero"`
	// Site is a canonical host, and selects its subdomains too.
	Site    string        `json:"site,omitzero"`
	Result  RequestResult `json:"result,omitzero"`
	Session string        `json:"session,omitzero"`
	// After is the Last of an earlier response of this gateway.
	After uint64 `json:"after,omitzero"`
	Limit int    `json:"limit"`
	// Hosts, unless it is empty, asks for RecentResponse.Unusable in place of requests. The most
	// important host comes first.
	Hosts []string `json:"hosts,omitempty"`
}

// RecentResponse has the newest requests that match a query, the oldest first.
type RecentResponse struct {
	ID       string          `json:"id"`
	Requests []RecentRequest `json:"requests,omitempty"`
	// Last is the number of the last request that has ended in this gateway.
	Last uint64 `json:"last,omitzero"`
	// Unusable has, for each of RecentQuery.Hosts, the available proxies that a request would pass
	// over now, as namespace/name. A large fleet leaves out the last hosts, and an older gateway all.
	Unusable map[string][]string `json:"unusable,omitempty"`
}

// RequestResult says how a request or one of its tries has ended.
type RequestResult string

// The results. The first three are those of an inspected response. Relayed is for a tunnel or a response that was not inspected, and
// Failed for one without a response of the site, or with a server error of an inspected site.
const (
	OK          RequestResult = "ok"
	Banned      RequestResult = "banned"
	RateLimited RequestResult = "rate_limited"
	Relayed     RequestResult = "relayed"
	Failed      RequestResult = "failed"
)

// RecentRequest is one request of a client. It has no query, header field, body or credential.
type RecentRequest struct {
	// Age is how long ago it ended, and Took how long it had lasted.
	Age       Millis `json:"age"`
	Took      Millis `json:"took"`
	Principal string `json:"principal"`
	Session   string `json:"session,omitzero"`
	// Waited is the part of Took in which no try was under way.
	Waited Millis `json:"waited,omitzero"`
	// Moved is set if the session has moved during the request.
	Moved MoveCause `json:"moved,omitzero"`
	// Method is CONNECT for a tunnel that was relayed, which has no Path.
	Method string `json:"method"`
	Host   string `json:"host"`
	Path   string `json:"path,omitzero"`
	// Ending is what the client got.
	Ending
	// Tries are the last ones, and Omitted counts those before them. A request that got no proxy has none.
	Tries   []RecentTry `json:"tries,omitempty"`
	Omitted int         `json:"omitted,omitzero"`
}

// Ending is the end of a request or a try.
type Ending struct {
	Result RequestResult `json:"result"`
	// Status is the site's, or the gateway's own if Error is set. It is 0 for a tunnel that was opened, and if there was no whole response.
	Status int `json:"status,omitzero"`
	// Rule names the rule that gave an inspected response its result.
	Rule string `json:"rule,omitzero"`
	// Error is the gateway's error code.
	Error string `json:"error,omitzero"`
}

// The error codes of a request that a Site or a token does not allow.
const (
	CodeRefusedBySite    = "refused_by_site_rule"
	CodeRobotsDisallowed = "robots_disallowed"
	CodeHostNotAllowed   = "host_not_allowed"
)

// IsRefusal reports whether code is one of those.
func IsRefusal(code string) bool {
	return code == CodeRefusedBySite || code == CodeRobotsDisallowed || code == CodeHostNotAllowed
}

// RecentTry is one use of one exit.
type RecentTry struct {
	// Proxy is namespace/name, Group is as in Proxy, and Exit is set for a rotating proxy.
	Proxy string      `json:"proxy"`
	Group string      `json:"group"`
	Exit  string      `json:"exit,omitzero"`
	Tier  policy.Tier `json:"tier,omitzero"`
	Ending
	// Verdict says what a try that was not normal turned out to mean: refused or paused (the exit), forbidden (the URL), occasional (the
	// URL or chance) or unknown. It is empty if the request did not wait for that.
	Verdict string `json:"verdict,omitzero"`
	// Kind is empty for an ordinary try.
	Kind TryKind `json:"kind,omitzero"`
}

// TryKind says why a try was started.
type TryKind string

// SecondTry was started beside a silent or slow try. ResumedTry has asked for the rest of a body with Range.
const (
	SecondTry  TryKind = "second"
	ResumedTry TryKind = "resumed"
)

// The error codes of endings that have no status, because the gateway sends no response for them.
const (
	// CodeClientLeft is for a request whose client has left before it had the whole response.
	CodeClientLeft = "client_left"
	// CodeIncomplete is for a body that has broken off.
	CodeIncomplete = "http_response_incomplete"
	// CodeOvertaken is for a try that was cancelled because another try of its request was quicker.
	CodeOvertaken = "overtaken"
)
