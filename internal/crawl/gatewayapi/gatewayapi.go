// Package gatewayapi is the private protocol between gateways and the operator. It accepts only
// GATEWAY_TOKEN as a credential. The two sides can be of different releases during an upgrade, so
// fields are only ever added, and unknown fields are ignored. Protocol says which releases can work
// together.
package gatewayapi

import (
	"crypto/sha256"
	"net/netip"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
)

// These are the protocol's routes. Each takes the query that Query returns.
const (
	Prefix = "/v1/gateway/"
	// WatchPath streams one Update per line: a snapshot, then changes.
	WatchPath = Prefix + "watch"
	// LeasePath takes a LeaseRequest and returns a LeaseResponse.
	LeasePath = Prefix + "lease"
	// ReportPath takes a Report and returns a ReportResponse.
	ReportPath = Prefix + "report"
)

// Heartbeat is the longest time between two updates in a gateway's watch.
const Heartbeat = time.Second

// CappedValidity is the longest time for which a gateway may use a lease on a proxy with a limit on
// concurrent use, without having the lease extended. After that, the operator knows that even a
// gateway that it cannot reach has closed its connections.
const CappedValidity = 15 * time.Second

// Millis is a duration in milliseconds. No message contains a point in time, so the clocks need not
// agree.
type Millis int64

// Duration converts m to a time.Duration.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

// MillisOf converts d to milliseconds, rounding down.
func MillisOf(d time.Duration) Millis { return Millis(d.Milliseconds()) }

// Update is one message of the stream in which the operator sends its state to a gateway.
type Update struct {
	Epoch   string `json:"epoch"`
	Version uint64 `json:"version"`
	// Settings is set in the initial snapshot, and whenever the settings change.
	Settings  *Settings  `json:"settings,omitzero"`
	Proxies   []Proxy    `json:"proxies,omitempty"`
	Removed   []string   `json:"removed,omitempty"`
	Cooldowns []Cooldown `json:"cooldowns,omitempty"`
	Retired   []Retired  `json:"retired,omitempty"`
	// Sites is set in the initial snapshot, and whenever a Site changes.
	Sites  *Sites      `json:"sites,omitzero"`
	Unbans []Unban     `json:"unbans,omitempty"`
	Spent  []SpentExit `json:"spent,omitempty"`
	// Budgets is set in the initial snapshot, and whenever a Budget changes.
	Budgets *budget.Set `json:"budgets,omitzero"`
	// Memory is set in the initial snapshot, and from time to time if it has changed.
	Memory *Memory `json:"memory,omitzero"`
	// Recent holds queries for the gateway's recent requests. The gateway sends one RecentResponse
	// for each query.
	Recent []RecentQuery `json:"recent,omitempty"`
	// Reconnect marks the last Update of a watch stream that ends without a failure, and tells the
	// gateway to reconnect.
	Reconnect bool `json:"reconnect,omitzero"`
}

// Settings are the parts of the operator's configuration that gateways apply.
type Settings struct {
	Logins        []Login        `json:"logins"`
	ExternalAllow []netip.Prefix `json:"externalAllow"`
	MaxTTL        Millis         `json:"maxTTL"`
	// Authority identifies the CA that signs the gateways' intermediate certificates. It is empty
	// if the operator has no CA.
	Authority string `json:"authority,omitzero"`
	// Cooldown is how long a ban lasts unless a Site says otherwise.
	Cooldown Millis `json:"cooldown,omitzero"`
}

// Digest is the SHA-256 hash of a gateway password.
type Digest = [sha256.Size]byte

// Login is the hash of one gateway password, with the principal that it authenticates.
type Login struct {
	Digest    Digest    `json:"digest"`
	Principal Principal `json:"principal"`
	// Hosts is nil if the principal may reach every host.
	Hosts *hostlist.List `json:"hosts,omitzero"`
}

// Principal is a client's name, with the filter for the proxies that it may see.
type Principal struct {
	Name string `json:"name"`
	Filter
}

// Matches reports whether the principal may use proxy. Unlike a client's filter, it ignores the
// observed country, because the page that a health probe fetches must not be able to widen a
// client's access.
func (p *Principal) Matches(proxy *Proxy) bool { return p.matches(proxy, "") }

// Contradicts reports whether f selects a different value for some attribute than the value to
// which the principal is restricted.
func (p *Principal) Contradicts(f *Filter) bool {
	for key, allowed := range p.Selector {
		if asked, ok := f.Selector[key]; ok && asked != allowed {
			return true
		}
	}
	return false
}

// Filter selects proxies. Empty fields select all.
type Filter struct {
	Namespaces []string          `json:"namespaces,omitempty"`
	Selector   map[string]string `json:"selector,omitempty"`
}

// Matches reports whether f selects p.
func (f *Filter) Matches(p *Proxy) bool { return f.matches(p, p.ObservedCountry) }

func (f *Filter) matches(p *Proxy, observedCountry string) bool {
	filter := policy.Filter{Namespaces: f.Namespaces, Selector: f.Selector}
	return filter.Matches(p.Namespace, p.Attributes, p.Rotating.Selectable(), observedCountry)
}

// Proxy is the state of one proxy.
type Proxy struct {
	Namespace string `json:"namespace"`
	// Name is namespace/name.
	Name string `json:"name"`
	// ID differs between two instances of a proxy that have the same name.
	ID string `json:"id"`
	// Group names the pool or the imported source of the proxy, or else the proxy itself. It is
	// unique within the namespace.
	Group string `json:"group,omitzero"`
	// ObservedCountry is the country that probes have observed, or "".
	ObservedCountry string `json:"observedCountry,omitzero"`
	// Exits are the keys, apart from ID, under which cooldowns apply to the proxy. They match
	// Cooldown.Owner.
	Exits      []string          `json:"exits,omitempty"`
	Upstream   proxyspec.Proxy   `json:"upstream"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Capped     bool              `json:"capped,omitzero"`
	Tier       policy.Tier       `json:"tier,omitzero"`
	PerGB      money.Amount      `json:"perGB,omitzero"`
	PerRequest money.Amount      `json:"perRequest,omitzero"`
	// Available says that the proxy may be given to new sessions and connections.
	Available bool `json:"available,omitzero"`
	// Serving says that sessions may stay on the proxy.
	Serving bool `json:"serving,omitzero"`
	// Unhealthy says that the proxy's health probes fail.
	Unhealthy bool `json:"unhealthy,omitzero"`
	// Rotating is nil unless the endpoint has many exits. If it is set, Upstream holds the
	// credentials with which Rotating's templates are filled in.
	Rotating *rotating.Spec `json:"rotating,omitzero"`
	// Exhausted is the message of a health probe that has found the vendor's account exhausted.
	Exhausted string `json:"exhausted,omitzero"`
	// SiteCA has PEM certificates that verify inspected sites through this proxy, in addition to
	// the gateway's roots.
	SiteCA string `json:"siteCA,omitzero"`
}

// Cooldown keeps proxies from being used for Target. It applies to the proxies that have Owner as
// their Proxy.ID or in their Proxy.Exits. An empty Target means every target.
type Cooldown struct {
	Owner  string `json:"owner"`
	Target string `json:"target,omitzero"`
	Banned bool   `json:"banned,omitzero"`
	// Left is the remaining time of the cooldown, or 0 if it has ended.
	Left Millis `json:"left,omitzero"`
}

// Retired names a lease that must not be used for new connections, and must be released. Cut asks
// the gateway to close the lease's open connections too.
type Retired struct {
	ID  string `json:"id"`
	Cut bool   `json:"cut,omitzero"`
}

// LeaseRequest asks for the lease of a session, or for a lease that carries a single connection.
type LeaseRequest struct {
	Principal Principal `json:"principal"`
	// Filter selects the proxies that the client asked for.
	Filter Filter `json:"filter"`
	Host   string `json:"host"`
	TTL    Millis `json:"ttl"`
	Wait   Millis `json:"wait,omitzero"`
	// Avoid names the proxies that have failed this connection.
	Avoid []string `json:"avoid,omitempty"`
	// WaitForOther lets the request wait up to Wait for another proxy even if Avoid lists proxies
	// that have failed. Without it, such a request is refused at once if no other proxy is free.
	WaitForOther bool `json:"waitForOther,omitzero"`
	// Bars are rules that exclude proxies, such as those of spent Budgets and those in the tiers that
	// the request has given up on or must not use. The operator adds the rules of the host's Sites.
	Bars policy.Bars `json:"bars,omitempty"`
	// PerRequest allows proxies with a price per request.
	PerRequest bool `json:"perRequest,omitzero"`

	Session string `json:"session,omitzero"`
	Target  string `json:"target,omitzero"`
	Strict  bool   `json:"strict,omitzero"`
	// Previous names the proxy that the gateway has cached for the session.
	Previous string `json:"previous,omitzero"`
	// PreviousExit is the session's exit on the proxy that Previous names. It is nil if that exit
	// must not be used again.
	PreviousExit *VendorExit `json:"previousExit,omitzero"`
	// MoveTo names the proxy that the session should get if it has to move. Without a session, it
	// names the proxy that the connection needs, because its client has asked for that one or
	// because it follows an earlier request through it.
	MoveTo string `json:"moveTo,omitzero"`
	// Replaces is the lease under which the gateway has tested the proxy in MoveTo, if the test
	// needed a lease. The gateway gives that lease back.
	Replaces string `json:"replaces,omitzero"`
	// PassOver names proxies that a session gets only if their tier has no other proxy. Unlike
	// Avoid, it does not move an existing session.
	PassOver []string `json:"passOver,omitempty"`
	// AnyCountry says that a session which has to move should not prefer the country of its exit,
	// because the site may refuse that country.
	AnyCountry bool `json:"anyCountry,omitzero"`
}

// Refusal says why there is no lease.
type Refusal string

// These are the reasons for refusing a lease.
const (
	NothingMatches  Refusal = "nothing_matches"
	NothingFree     Refusal = "nothing_free"
	SessionMismatch Refusal = "session_mismatch"
	SessionLost     Refusal = "session_lost"
	Overloaded      Refusal = "overloaded"
)

// LeaseResponse is a lease or a refusal.
type LeaseResponse struct {
	Refusal Refusal `json:"refusal,omitzero"`
	Epoch   string  `json:"epoch,omitzero"`
	ID      string  `json:"id,omitzero"`
	// Proxy is the ID of the leased proxy.
	Proxy string `json:"proxy,omitzero"`
	// Name is the name of the leased proxy.
	Name string `json:"name,omitzero"`
	// Exit is the vendor's exit that the session must use. It is set only for a session on a
	// rotating proxy.
	Exit *VendorExit `json:"exit,omitzero"`
	// Valid is how long the lease is valid, counted from the arrival of the request.
	Valid Millis `json:"valid,omitzero"`
	// Target is the site that the session is for.
	Target string `json:"target,omitzero"`
	// Resumed says that the session already had this lease.
	Resumed bool `json:"resumed,omitzero"`
	// MovedFrom names the proxy that the session has left, if this call has given the session
	// another exit.
	MovedFrom string `json:"movedFrom,omitzero"`
	// CountryHint is set with NothingMatches if the selector's country is the cause.
	CountryHint string `json:"countryHint,omitzero"`
}

// Report is the status that a gateway regularly sends to the operator.
type Report struct {
	// Epoch and Version identify the last Update that the gateway had applied before it counted the
	// connections in Open.
	Epoch   string `json:"epoch"`
	Version uint64 `json:"version"`
	// Uncounted says that this report leaves out the connection counts Open and Unleased, and the
	// lists that describe the gateway's current state, such as Blocked and Findings.
	Uncounted bool `json:"uncounted,omitzero"`
	// Open counts connections by proxy ID.
	Open map[string]int `json:"open,omitempty"`
	// Unleased counts, by proxy ID, the connections that have no lease, and the requests that wait
	// only for an exit's rate limit.
	Unleased map[string]int    `json:"unleased,omitempty"`
	Extend   map[string]Millis `json:"extend,omitempty"`
	Release  []string          `json:"release,omitempty"`
	// Working names proxies through which a site has sent data since the last report.
	Working []string `json:"working,omitempty"`
	// Probe names proxies that have failed, and that the operator should therefore probe.
	Probe []string `json:"probe,omitempty"`
	// Doubted names proxies that have failed to reach some sites, although those sites may be down
	// themselves.
	Doubted []string `json:"doubted,omitempty"`
	// Refusing names proxies that have refused a tunnel to a host that they had reached, with the time
	// since then. It asks whether they have passed a later probe.
	Refusing map[string]Millis `json:"refusing,omitempty"`
	Usage    []Usage           `json:"usage,omitempty"`
	// FirstUsage is the sequence number of the first row of Usage. A gateway numbers its rows from
	// 1, and repeats them until it gets a response.
	FirstUsage uint64 `json:"firstUsage,omitzero"`
	Leaving    bool   `json:"leaving,omitzero"`
	Bans       []Ban  `json:"bans,omitempty"`
	// Spent names the sessions' exits that a site has refused, or that the vendor cannot serve.
	Spent []SpentExit `json:"spent,omitempty"`
	// Blocked lists the groups of proxies that a site blocks, and replaces the gateway's previous
	// list. It is left out if Uncounted is set.
	Blocked []BlockedGroup `json:"blocked,omitempty"`
	// MovedUp counts the connections that use a more expensive tier of proxies although a cheaper
	// tier with more exits might serve them. It replaces the gateway's previous list. It is left
	// out if Uncounted is set.
	MovedUp  []MovedUp         `json:"movedUp,omitempty"`
	Spending []budget.Spending `json:"spending,omitempty"`
	// Findings, Waiting and Pauses replace the lists that the gateway has reported before. They are
	// left out if Uncounted is set.
	Findings []Finding `json:"findings,omitempty"`
	Waiting  []Waiting `json:"waiting,omitempty"`
	Pauses   []Pause   `json:"pauses,omitempty"`
	// OwnPauses lists exits that the gateway has paused for a site, as Pauses does, but other
	// gateways need not pause them too. The operator only shows them to users.
	OwnPauses []Pause `json:"ownPauses,omitempty"`
	// ProxyFindings lists what the gateway has found out about its proxies, and replaces its
	// previous list. It is left out if Uncounted is set.
	ProxyFindings []ProxyFinding `json:"proxyFindings,omitempty"`
	// Treatments are for the operator's Memory. They are only hints, so a gateway sends each once.
	Treatments []Treatment `json:"treatments,omitempty"`
	// Lifted names exits that this gateway has banned, and that work again. The operator ends the
	// cooldown of such an exit, unless a client has reported the exit too.
	Lifted []Ban `json:"lifted,omitempty"`
	// ExitEvents say how the sites that have recently rejected requests have treated this gateway's
	// exits. They are left out if Uncounted is set, and if there is no other gateway.
	ExitEvents []ExitEvent `json:"exitEvents,omitempty"`
	// Rejecting lists the sites that have just rejected a request. It is left out if Uncounted is
	// set, and if there is no other gateway.
	Rejecting []RejectingSite `json:"rejecting,omitempty"`
	// LoginCookies are hashes of recent cookies of the logins that this gateway keeps on one exit.
	// They are left out if Uncounted is set.
	LoginCookies []CookieDigest `json:"loginCookies,omitempty"`
}

// MovedUp counts the connections without a lease that use a higher tier of proxies, although a
// lower tier might serve them if it had more exits.
type MovedUp struct {
	// Principal, Filter, Host and Bars describe the connections as in a LeaseRequest. Tier is the
	// tier that they use.
	Principal Principal   `json:"principal"`
	Filter    Filter      `json:"filter"`
	Host      string      `json:"host"`
	Tier      policy.Tier `json:"tier"`
	Count     int         `json:"count"`
	Bars      policy.Bars `json:"bars,omitempty"`
}

// MaxMovedUp bounds Report.MovedUp.
const MaxMovedUp = 256

// Usage is the traffic since the last report. Connections and Failures count each request once,
// under the proxy of its last try. The bytes are counted on the connection to the proxy. Proxy and
// Group are empty for requests that got no proxy.
type Usage struct {
	Proxy       string `json:"proxy"`
	Principal   string `json:"principal"`
	Target      string `json:"target"`
	Connections int64  `json:"connections,omitzero"`
	BytesUp     int64  `json:"bytesUp,omitzero"`
	BytesDown   int64  `json:"bytesDown,omitzero"`
	Failures    int64  `json:"failures,omitzero"`
	// OfProxy counts the tries and failures that are attributed to the proxy.
	OfProxy Tries   `json:"ofProxy,omitzero"`
	Results Results `json:"results,omitzero"`
	// Group is the namespace of the proxy, a slash and its Proxy.Group.
	Group string `json:"group,omitzero"`
	// Cost is the cost of the bytes, and of the requests that have a price.
	Cost money.Amount `json:"cost,omitzero"`
	// Latency adds up how long the inspected requests in Results took until their client got a response.
	Latency Millis `json:"latency,omitzero"`
	// FetchTime adds up how long the last try of each inspected request in Results took.
	FetchTime Millis `json:"fetchTime,omitzero"`
	// InspectedFailures counts the failed requests that the gateway inspected. They are also
	// counted in Failures.
	InspectedFailures int64 `json:"inspectedFailures,omitzero"`
	// FailureLatency adds up how long the requests in InspectedFailures took until their client got
	// a response.
	FailureLatency Millis `json:"failureLatency,omitzero"`
	// RateLimitedTries is the part of Results.BlockedTries that was rate limited.
	RateLimitedTries int64 `json:"rateLimitedTries,omitzero"`
	// Rule names the rule that most recently classified a response as a ban.
	Rule string `json:"rule,omitzero"`
	// Rejections counts the inspected tries and the gateway's own test requests that did not end
	// normally, by how they ended. A key is a status such as "503", the name of a challenge or
	// rule, or one of "no connection", "reset" and "timeout".
	Rejections map[string]int64 `json:"rejections,omitempty"`
	// Controls counts the requests that the gateway sends on its own to test an exit or a URL, or
	// to check a suspected block page.
	Controls int64 `json:"controls,omitzero"`
	// Forbidden is the part of Results.Banned for which the URL was to blame.
	Forbidden int64 `json:"forbidden,omitzero"`
	// ServerErrors is the part of Failures in which the client got a 5xx response from the site.
	ServerErrors int64 `json:"serverErrors,omitzero"`
	// UnmirroredRefusals counts the tries that the site refused after it saw the gateway's own TLS
	// handshake, and not a copy of the client's.
	UnmirroredRefusals int64 `json:"unmirroredRefusals,omitzero"`
	// BudgetRefusal is the text of the last error with which a Budget has stopped a request before its
	// first try.
	BudgetRefusal string `json:"budgetRefusal,omitzero"`
	// ProxyRefusal is the last refusal of a tunnel to Target by Proxy itself, or nil.
	ProxyRefusal *ProxyRefusal `json:"proxyRefusal,omitzero"`
	// SessionMoves counts the sessions that have moved away from Proxy during a request for Target.
	SessionMoves map[MoveCause]int64 `json:"sessionMoves,omitempty"`
	// Refused counts the requests that a Site or a token does not allow. They are not among the
	// Connections.
	Refused int64 `json:"refused,omitzero"`
	// Relayed says that a plain HTTP request, one outside a tunnel, was forwarded without
	// inspection of its response.
	Relayed bool `json:"relayed,omitzero"`
	// Tunneled says that an uninspected tunnel was opened or has carried data.
	Tunneled bool `json:"tunneled,omitzero"`
	// Cache reports the cache's use. Its hits appear in a Usage row without a Proxy, under the
	// Group that fetched the cached response.
	Cache CacheUse `json:"cache,omitzero"`
}

// ProxyRefusal is the response with which a proxy has refused a tunnel.
type ProxyRefusal struct {
	// Status is 0 for a SOCKS proxy.
	Status int `json:"status,omitzero"`
}

// Tries counts the tries through one proxy. Connections counts the last try of each request and every
// try that the proxy is to blame for. Failures counts only the tries that the proxy is to blame for.
type Tries struct {
	Connections int64 `json:"connections,omitzero"`
	Failures    int64 `json:"failures,omitzero"`
}

// CheckHost is the host that the epx command requests through a gateway to see whether the gateway
// is ready. Such a request is left out of the usage counts and of the list of recent requests.
const CheckHost = "check.invalid"

// Other replaces the proxy or the target in a Usage row when there is no room to count them
// separately.
const Other = "(other)"

// ReportResponse says for how long the gateway may use each lease of Report.Extend. A lease that is
// missing from Extended has ended.
type ReportResponse struct {
	Extended map[string]Millis `json:"extended,omitempty"`
	// Gateways counts the gateways that are connected to the operator.
	Gateways int `json:"gateways,omitzero"`
	// Allowances respond to Report.Spending, by the ID of the Budget.
	Allowances map[string]budget.Allowance `json:"allowances,omitempty"`
	// Probed names the proxies of Report.Refusing that have passed a probe since their refusal.
	Probed []string `json:"probed,omitempty"`
	// Pauses lists the exits that other gateways have paused for a site. Every response has the
	// complete list.
	Pauses []Pause `json:"pauses,omitempty"`
	// Rejecting, ExitEvents and LoginCookies pass on some of the entries that other gateways have
	// sent in the Report fields of the same names.
	Rejecting    []RejectingSite `json:"rejecting,omitempty"`
	ExitEvents   []ExitEvent     `json:"exitEvents,omitempty"`
	LoginCookies []CookieDigest  `json:"loginCookies,omitempty"`
}

// ValidSession reports whether id is 1 to 64 URL-safe characters. It rejects "." and "..", which
// cannot be part of a URL's path.
func ValidSession(id string) bool {
	for i := range len(id) {
		if c := id[i]; (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') &&
			c != '.' && c != '_' && c != '~' && c != '-' {
			return false
		}
	}
	return id != "" && id != "." && id != ".." && len(id) <= 64
}
