package gatewayapi

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"

// RecentPath takes a RecentResponse. A gateway sends its recent requests only when an Update has a
// RecentQuery, so that nothing is encoded unless a user asks for it.
const RecentPath = Prefix + "recent"

// These constants bound RecentQuery.Limit, the length of RecentRequest.Tries, and the bytes of
// RecentRequest.Path.
const (
	MaxRecent      = 1000
	MaxRecentTries = 16
	MaxRecentPath  = 256
)

// MaxNextRules bounds the names in RecentTry.NextRules.
const MaxNextRules = 4

// MaxOwnRequests bounds the length of RecentRequest.Own.
const MaxOwnRequests = 32

// RecentQuery asks a gateway for its most recently ended requests. Empty fields select all
// requests.
type RecentQuery struct {
	// ID identifies the query. The gateway repeats it in its RecentResponse.
	ID        string `json:"id"`
	Principal string `json:"principal,omitzero"`
	// Site is a canonical host, and selects its subdomains too.
	Site    string        `json:"site,omitzero"`
	Result  RequestResult `json:"result,omitzero"`
	Session string        `json:"session,omitzero"`
	// After selects only the requests with a higher sequence number. To get only new requests, pass
	// the RecentResponse.Last of this gateway's previous response.
	After uint64 `json:"after,omitzero"`
	Limit int    `json:"limit"`
	// Hosts, unless it is empty, asks for RecentResponse.Standings instead of recent requests.
	// EveryHost comes first, and then the most important host.
	Hosts []string `json:"hosts,omitempty"`
}

// RecentResponse has the newest requests that match a query, the oldest first.
type RecentResponse struct {
	ID       string          `json:"id"`
	Requests []RecentRequest `json:"requests,omitempty"`
	// Last is the sequence number of the last request that has ended in this gateway.
	Last uint64 `json:"last,omitzero"`
	// Standings has, for each of RecentQuery.Hosts, the available proxies that a request would skip now,
	// unless a cooldown of the operator is the cause. A host does not repeat what holds for all
	// principals at EveryHost. With a large fleet the last hosts are left out.
	Standings map[string][]Standing `json:"standings,omitempty"`
}

// RequestResult says how a request or one of its tries has ended.
type RequestResult string

// These are the results of a request. OK, Banned and RateLimited are for an inspected response.
// Relayed is for a tunnel or a response that was not inspected. Failed is for a request that got no
// response from the site, or a server error from an inspected site.
const (
	OK          RequestResult = "ok"
	Banned      RequestResult = "banned"
	RateLimited RequestResult = "rate_limited"
	Relayed     RequestResult = "relayed"
	Failed      RequestResult = "failed"
)

// RecentRequest is one request of a client. It has no query, header field, body or credential.
type RecentRequest struct {
	// Age is how long ago the request ended.
	Age Millis `json:"age"`
	// Took is how long the request lasted.
	Took      Millis `json:"took"`
	Principal string `json:"principal"`
	Session   string `json:"session,omitzero"`
	// Waited is the part of Took in which no try was under way.
	Waited Millis `json:"waited,omitzero"`
	// Moved says why the session has moved to another exit during the request. It is empty if the
	// session has not moved.
	Moved MoveCause `json:"moved,omitzero"`
	// Method is the request's HTTP method. It is CONNECT for a tunnel that was relayed without
	// inspection, and Path is then empty.
	Method string `json:"method"`
	Host   string `json:"host"`
	Path   string `json:"path,omitzero"`
	// Ending is the result that the client got.
	Ending
	// Tries holds the request's last tries. A request that got no proxy has none.
	Tries []RecentTry `json:"tries,omitempty"`
	// Omitted counts the earlier tries that are left out of Tries.
	Omitted int `json:"omitted,omitzero"`
	// StopRule names the rule that has given the request up.
	StopRule string `json:"stopRule,omitzero"`
	// ExitRule names the last reason for which the request has waited for an exit or has got none.
	ExitRule string `json:"exitRule,omitzero"`
	// Own holds the requests of the gateway's own that this request has caused so far.
	Own []OwnRequest `json:"own,omitempty"`
	// OmittedOwn counts the requests that are left out of Own.
	OmittedOwn int `json:"omittedOwn,omitzero"`
}

// OwnRequest is a request that the gateway has sent on its own, such as a control request.
type OwnRequest struct {
	Reason string `json:"reason"`
	// Try is the number of the client's try that has caused it, which includes the omitted tries. It
	// is 0 before the first try.
	Try int `json:"try,omitzero"`
	// Proxy is the proxy's namespace/name.
	Proxy  string        `json:"proxy"`
	Result RequestResult `json:"result"`
	// Status is as in Ending.
	Status int `json:"status,omitzero"`
}

// Ending says how a request or one of its tries has ended.
type Ending struct {
	Result RequestResult `json:"result"`
	// Status is the site's HTTP status, or the gateway's own if Error is set. It is 0 for a tunnel
	// that was opened, and if there was no whole response.
	Status int `json:"status,omitzero"`
	// Rule names the rule that gave an inspected response its result.
	Rule string `json:"rule,omitzero"`
	// Error is the gateway's error code.
	Error string `json:"error,omitzero"`
}

// These are the error codes of a request that a Site or a token does not allow.
const (
	CodeRefusedBySite    = "refused_by_site_rule"
	CodeRobotsDisallowed = "robots_disallowed"
	CodeHostNotAllowed   = "host_not_allowed"
)

// CodeInvalidCredentials is the error code for a user name or password that the gateway rejects.
const CodeInvalidCredentials = "invalid_credentials"

// CodeUpstreamRefused is the error code of a try whose proxy rejects its credentials or the destination.
const CodeUpstreamRefused = "upstream_refused"

// CodeSiteUnreachable is the error code of a try whose proxy cannot reach the site.
const CodeSiteUnreachable = "destination_unavailable"

// CodeDestinationProhibited is the error code for a local or private address or name that the
// gateway does not allow.
const CodeDestinationProhibited = "destination_prohibited"

// IsRefusal reports whether code is the error code of a request that a Site or a token does not
// allow.
func IsRefusal(code string) bool {
	return code == CodeRefusedBySite || code == CodeRobotsDisallowed || code == CodeHostNotAllowed
}

// RecentTry is one attempt to send a request through one exit.
type RecentTry struct {
	// Proxy is the proxy's namespace/name.
	Proxy string `json:"proxy"`
	// Group is the proxy's group, as in Proxy.Group.
	Group string `json:"group"`
	// Exit is the name of the exit that the try went through. It is set only for a rotating proxy.
	Exit string      `json:"exit,omitzero"`
	Tier policy.Tier `json:"tier,omitzero"`
	Ending
	// Verdict says what a try that did not end normally turned out to mean. It is "refused" or
	// "paused" if the exit was the cause, "forbidden" if the URL was, "occasional" if it was the
	// URL or chance, or "unknown". It is empty if the request did not wait for the verdict.
	Verdict string `json:"verdict,omitzero"`
	// VerdictRule names the rule that has given the verdict, or has ended the wait for one.
	VerdictRule string `json:"verdictRule,omitzero"`
	// NextRules names the rules that have decided what follows the try, in their order, and separated
	// by spaces.
	NextRules string `json:"nextRules,omitzero"`
	// Kind says why the try was started, if it is a parallel or a resumed try. It is empty for an
	// ordinary try.
	Kind TryKind `json:"kind,omitzero"`
	// Class says whose result the try was, as far as the gateway knew then.
	Class TryClass `json:"class,omitzero"`
	// Began is how long after the request's arrival the try began.
	Began Millis `json:"began,omitzero"`
	// Took is how long the try has taken to get its response or to fail.
	Took Millis `json:"took,omitzero"`
	// Waited is for how long the request had no running try before this one.
	Waited Millis `json:"waited,omitzero"`
	// RetryAfter is how long the site has asked the client to wait.
	RetryAfter Millis `json:"retryAfter,omitzero"`
}

// TryClass says whose result a try is, as far as the gateway knew when it decided what follows.
type TryClass string

// These are the classes of tries.
const (
	// NotSent is a try that has not reached the site, or has met a connection that was closed while idle.
	NotSent TryClass = "not_sent"
	// ExitsFault is a try whose rejection or failure the exit or its proxy has caused.
	ExitsFault TryClass = "exit"
	// Open is a try whose result the exit, the URL or chance may have caused.
	Open TryClass = "open"
	// URLsOwn is a try whose result any working exit would have got, such as a page or a forbidden URL.
	URLsOwn TryClass = "url"
)

// MayBeURLs reports whether the URL has or may have caused the result.
func (c TryClass) MayBeURLs() bool { return c == Open || c == URLsOwn }

// TryKind says why a try was started.
type TryKind string

// A SecondTry runs in parallel with a try that is silent or slow. A ResumedTry asks for the rest of
// a body with a Range field.
const (
	SecondTry  TryKind = "second"
	ResumedTry TryKind = "resumed"
)

// These are the error codes of requests and tries that end without an HTTP status, because the
// gateway sends no response for them.
const (
	// CodeClientLeft is for a request whose client has left before it had the whole response.
	CodeClientLeft = "client_left"
	// CodeIncomplete is for a body that has broken off.
	CodeIncomplete = "http_response_incomplete"
	// CodeOvertaken is for a try that was cancelled because another try of its request was quicker.
	CodeOvertaken = "overtaken"
)
