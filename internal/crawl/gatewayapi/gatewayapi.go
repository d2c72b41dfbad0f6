// Package gatewayapi is the private protocol between gateways and the operator. Only GATEWAY_TOKEN opens it. The two sides can be of
// different releases during an upgrade, so fields are only ever added, and unknown ones are ignored.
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

// The routes. Each takes the gateway's random ID as the query parameter id.
const (
	Prefix = "/v1/gateway/"
	// WatchPath streams one Update per line: a snapshot, then changes.
	WatchPath = Prefix + "watch"
	// LeasePath takes a LeaseRequest and returns a LeaseResponse.
	LeasePath = Prefix + "lease"
	// ReportPath takes a Report and returns a ReportResponse.
	ReportPath = Prefix + "report"
)

// Heartbeat is the longest time between two updates.
const Heartbeat = time.Second

// CappedValidity is the longest time for which a gateway may use a lease on a capped proxy without having it extended. After that, the
// ledger knows that even a gateway that it cannot reach has closed its connections.
const CappedValidity = 15 * time.Second

// Millis is a duration in milliseconds. No message contains a point in time, so the clocks need not agree.
type Millis int64

// Duration converts m.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

// MillisOf converts d, rounding down.
func MillisOf(d time.Duration) Millis { return Millis(d.Milliseconds()) }

// Update is one message of a watch.
type Update struct {
	Epoch   string `json:"epoch"`
	Version uint64 `json:"version"`
	// Settings is set in the snapshot and whenever they change.
	Settings  *Settings  `json:"settings,omitzero"`
	Proxies   []Proxy    `json:"proxies,omitempty"`
	Removed   []string   `json:"removed,omitempty"`
	Cooldowns []Cooldown `json:"cooldowns,omitempty"`
	Retired   []Retired  `json:"retired,omitempty"`
	// Sites is set in the snapshot and whenever one changes. An older operator never sets it.
	Sites  *Sites      `json:"sites,omitzero"`
	Unbans []Unban     `json:"unbans,omitempty"`
	Spent  []SpentExit `json:"spent,omitempty"`
	// Budgets is set in the snapshot and whenever one changes. An older operator never sets it.
	Budgets *budget.Set `json:"budgets,omitzero"`
	// Recent asks for one RecentResponse each. An older gateway sends none.
	Recent []RecentQuery `json:"recent,omitempty"`
	// Reconnect marks the last update of a watch that has not failed. An older gateway reconnects too, and logs an error.
	Reconnect bool `json:"reconnect,omitzero"`
}

// Settings are the parts of the operator's configuration that gateways apply.
type Settings struct {
	Logins        []Login        `json:"logins"`
	ExternalAllow []netip.Prefix `json:"externalAllow"`
	MaxTTL        Millis         `json:"maxTTL"`
	// Authority identifies the CA that signs intermediates, and is empty if the operator has none.
	Authority string `json:"authority,omitzero"`
	// Cooldown is how long a ban lasts unless a Site says otherwise.
	Cooldown Millis `json:"cooldown,omitzero"`
}

// Digest is the SHA-256 hash of a gateway password.
type Digest = [sha256.Size]byte

// Login is one password and whose it is.
type Login struct {
	Digest    Digest    `json:"digest"`
	Principal Principal `json:"principal"`
	// Hosts is nil if the principal may reach every host.
	Hosts *hostlist.List `json:"hosts,omitzero"`
}

// HostsParameter is in the query of a gateway that enforces Login.Hosts. Any other gateway gets no Login that has them.
const HostsParameter = "hosts"

// PerRequestParameter is in the query of a gateway that counts Proxy.PerRequest. For any other gateway, such a proxy is out of service.
const PerRequestParameter = "perRequest"

// Principal is a client and what it may see.
type Principal struct {
	Name string `json:"name"`
	Filter
}

// Matches reports whether the principal may use proxy. Unlike a client's filter, it ignores the
// observed country, because a probe's page must not widen anybody's access.
func (p *Principal) Matches(proxy *Proxy) bool { return p.matches(proxy, "") }

// Contradicts reports whether f asks for another value of a key than the principal is restricted to.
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
	// Name is namespace/name. ID differs between two instances under one name.
	Name string `json:"name"`
	ID   string `json:"id"`
	// Group names the pool or the imported source of the proxy, or else the proxy itself. It is unique within the namespace.
	Group string `json:"group,omitzero"`
	// ObservedCountry is the country that probes have observed, or "". An older gateway ignores it.
	ObservedCountry string `json:"observedCountry,omitzero"`
	// Exits are further owners of cooldowns that apply to the proxy.
	Exits      []string          `json:"exits,omitempty"`
	Upstream   proxyspec.Proxy   `json:"upstream"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Capped     bool              `json:"capped,omitzero"`
	Tier       policy.Tier       `json:"tier,omitzero"`
	PerGB      money.Amount      `json:"perGB,omitzero"`
	PerRequest money.Amount      `json:"perRequest,omitzero"`
	// Available says that the proxy takes new users, and Serving that sessions may stay on it.
	Available bool `json:"available,omitzero"`
	Serving   bool `json:"serving,omitzero"`
	// Unhealthy says that its probes fail.
	Unhealthy bool `json:"unhealthy,omitzero"`
	// Rotating is nil unless the endpoint has many exits. Upstream then has the credentials that its templates are filled with.
	Rotating *rotating.Spec `json:"rotating,omitzero"`
	// Exhausted is the message of a probe that has found the vendor's account exhausted.
	Exhausted string `json:"exhausted,omitzero"`
	// SiteCA has PEM certificates that verify inspected sites through this proxy, in addition to the gateway's roots.
	SiteCA string `json:"siteCA,omitzero"`
}

// Cooldown applies to the proxies that have Owner as their ID or among their Exits. An empty Target means every target.
type Cooldown struct {
	Owner  string `json:"owner"`
	Target string `json:"target,omitzero"`
	Banned bool   `json:"banned,omitzero"`
	// Left is 0 if the cooldown has ended.
	Left Millis `json:"left,omitzero"`
}

// Retired names a lease that must not be used for new connections, and must be released. Cut asks to close the open ones.
type Retired struct {
	ID  string `json:"id"`
	Cut bool   `json:"cut,omitzero"`
}

// LeaseRequest asks for the lease of a session, or for one that carries a single connection.
type LeaseRequest struct {
	Principal Principal `json:"principal"`
	// Filter is what the client asked for.
	Filter Filter `json:"filter"`
	Host   string `json:"host"`
	TTL    Millis `json:"ttl"`
	Wait   Millis `json:"wait,omitzero"`
	// Avoid names the proxies that have failed this connection.
	Avoid []string `json:"avoid,omitempty"`
	// WaitForOther makes Wait apply although Avoid is set. Without it, and with an older operator, such a request is refused at once.
	WaitForOther bool `json:"waitForOther,omitzero"`
	// Bars stand for the Budgets that are spent, and for the tiers that the request has left. The operator adds those of the host's Sites.
	Bars policy.Bars `json:"bars,omitempty"`
	// PerRequest allows proxies with a price per request.
	PerRequest bool `json:"perRequest,omitzero"`

	Session string `json:"session,omitzero"`
	Target  string `json:"target,omitzero"`
	Strict  bool   `json:"strict,omitzero"`
	// Previous names the proxy that the gateway has cached for the session.
	Previous string `json:"previous,omitzero"`
	// PreviousExit is the session's exit on that proxy, unless it is spent.
	PreviousExit *VendorExit `json:"previousExit,omitzero"`
	// MoveTo names the proxy that the session should get if it has to move, or that a pinned connection needs. Replaces is the lease under
	// which the gateway has tested that proxy, if it needed one, and which it gives back.
	MoveTo   string `json:"moveTo,omitzero"`
	Replaces string `json:"replaces,omitzero"`
	// PassOver names proxies that a session gets only if their tier has no other. Unlike Avoid, it moves no session.
	PassOver []string `json:"passOver,omitempty"`
}

// Refusal says why there is no lease.
type Refusal string

// The refusals.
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
	// Proxy is the ID of the leased proxy, and Name its name.
	Proxy string `json:"proxy,omitzero"`
	Name  string `json:"name,omitzero"`
	// Exit is set for a session on a rotating proxy.
	Exit *VendorExit `json:"exit,omitzero"`
	// Valid counts from the arrival of the request.
	Valid Millis `json:"valid,omitzero"`
	// Target is the site that the session is for, and Resumed says that the session had this lease already. Older operators leave both out.
	Target  string `json:"target,omitzero"`
	Resumed bool   `json:"resumed,omitzero"`
	// MovedFrom names the proxy that the session has left, if this call has given it another exit. Older operators leave it out.
	MovedFrom string `json:"movedFrom,omitzero"`
	// CountryHint is set with NothingMatches if the selector's country is the cause. Older operators leave it out.
	CountryHint string `json:"countryHint,omitzero"`
}

// Report is what a gateway sends regularly.
type Report struct {
	// Epoch and Version are those of the last update that was applied, which was before Open was counted.
	Epoch   string `json:"epoch"`
	Version uint64 `json:"version"`
	// Uncounted says that Open and Unleased are left out.
	Uncounted bool `json:"uncounted,omitzero"`
	// Open counts connections by proxy ID.
	Open map[string]int `json:"open,omitempty"`
	// Unleased counts the connections that have no lease, and the requests that wait only for the pace of an exit, by proxy ID.
	Unleased map[string]int    `json:"unleased,omitempty"`
	Extend   map[string]Millis `json:"extend,omitempty"`
	Release  []string          `json:"release,omitempty"`
	// Working names proxies through which a site has sent data since the last report.
	Working []string `json:"working,omitempty"`
	// Probe names proxies that have failed.
	Probe []string `json:"probe,omitempty"`
	// Doubted names proxies that have not reached sites, which may be down. An older operator ignores them.
	Doubted []string `json:"doubted,omitempty"`
	Usage   []Usage  `json:"usage,omitempty"`
	// FirstUsage is the number of the first row of Usage. A gateway numbers its rows from 1, and repeats them until it gets a response.
	// Older gateways leave it out.
	FirstUsage uint64 `json:"firstUsage,omitzero"`
	Leaving    bool   `json:"leaving,omitzero"`
	Bans       []Ban  `json:"bans,omitempty"`
	// Spent names exits of sessions that a site has refused, or that the vendor cannot serve.
	Spent []SpentExit `json:"spent,omitempty"`
	// Blocked replaces the groups that the gateway has reported as blocked. It is left out of a report that is Uncounted.
	Blocked []BlockedGroup `json:"blocked,omitempty"`
	// MovedUp replaces what the gateway has reported before, and is left out like Blocked.
	MovedUp  []MovedUp         `json:"movedUp,omitempty"`
	Spending []budget.Spending `json:"spending,omitempty"`
	// Findings, Waiting and Pauses replace what the gateway has reported before, and are left out like Blocked.
	Findings []Finding `json:"findings,omitempty"`
	Waiting  []Waiting `json:"waiting,omitempty"`
	Pauses   []Pause   `json:"pauses,omitempty"`
	// OwnPauses are like Pauses, but do not bind other gateways. The operator only shows them.
	OwnPauses []Pause `json:"ownPauses,omitempty"`
	// ProxyFindings replace what the gateway has reported before, and are left out like Blocked.
	ProxyFindings []ProxyFinding `json:"proxyFindings,omitempty"`
	// Lifted names exits that this gateway has banned, and that work again. The operator ends such a cooldown, unless a client has
	// reported the exit too.
	Lifted []Ban `json:"lifted,omitempty"`
	// ExitEvents are about the sites that have recently rejected requests. They are left out like Blocked, and by a gateway that is alone.
	ExitEvents []ExitEvent `json:"exitEvents,omitempty"`
	// Rejecting is left out like ExitEvents.
	Rejecting []RejectingSite `json:"rejecting,omitempty"`
	// LoginCookies are recent cookies of the logins that this gateway keeps on an exit. They are left out like Blocked.
	LoginCookies []CookieDigest `json:"loginCookies,omitempty"`
}

// MovedUp counts connections without a lease that use a higher tier although a lower one might serve them, if it had more exits.
type MovedUp struct {
	// Principal, Filter, Host and Bars are as in a LeaseRequest, and Tier is the one in use.
	Principal Principal   `json:"principal"`
	Filter    Filter      `json:"filter"`
	Host      string      `json:"host"`
	Tier      policy.Tier `json:"tier"`
	Count     int         `json:"count"`
	Bars      policy.Bars `json:"bars,omitempty"`
}

// MaxMovedUp bounds Report.MovedUp.
const MaxMovedUp = 256

// Usage is the traffic since the last report. Connections and Failures count each request once, under the proxy of its last try. The
// bytes are those on the connection to the proxy. Proxy and Group are empty for requests that got none.
type Usage struct {
	Proxy       string `json:"proxy"`
	Principal   string `json:"principal"`
	Target      string `json:"target"`
	Connections int64  `json:"connections,omitzero"`
	BytesUp     int64  `json:"bytesUp,omitzero"`
	BytesDown   int64  `json:"bytesDown,omitzero"`
	Failures    int64  `json:"failures,omitzero"`
	// OfProxy is what counts for the proxy. Older gateways leave it out, and count every try in the fields above.
	OfProxy *Tries  `json:"ofProxy,omitzero"`
	Results Results `json:"results,omitzero"`
	// Group is the namespace of the proxy, a slash and its Proxy.Group. Older gateways leave it out, as they do the following fields.
	Group string `json:"group,omitzero"`
	// Cost is that of the bytes, and of the requests that have a price.
	Cost money.Amount `json:"cost,omitzero"`
	// Latency adds up how long the inspected requests in Results took until their client got a response.
	Latency Millis `json:"latency,omitzero"`
	// FetchTime adds up how long the last tries of those requests took.
	FetchTime Millis `json:"fetchTime,omitzero"`
	// InspectedFailures is the inspected part of Failures, and FailureLatency is Latency for those requests.
	InspectedFailures int64  `json:"inspectedFailures,omitzero"`
	FailureLatency    Millis `json:"failureLatency,omitzero"`
	// RateLimitedTries is the part of Results.BlockedTries that was rate limited. Rule names the rule of the latest one that was banned.
	RateLimitedTries int64  `json:"rateLimitedTries,omitzero"`
	Rule             string `json:"rule,omitzero"`
	// Rejections counts the inspected tries and control requests that were not normal, by their sign. That is a status such as "503", the
	// name of a challenge or rule, or one of "no connection", "reset" and "timeout".
	Rejections map[string]int64 `json:"rejections,omitempty"`
	// Controls counts the gateway's own requests. Forbidden is the part of Results.Banned whose URL was to blame, and ServerErrors the
	// part of Failures in which the client got a 5xx of the site.
	Controls     int64 `json:"controls,omitzero"`
	Forbidden    int64 `json:"forbidden,omitzero"`
	ServerErrors int64 `json:"serverErrors,omitzero"`
	// UnmirroredRefusals counts the refused tries for which the site has seen the gateway's own TLS handshake.
	UnmirroredRefusals int64 `json:"unmirroredRefusals,omitzero"`
	// SessionMoves counts the sessions that have moved away from Proxy during a request for Target.
	SessionMoves map[MoveCause]int64 `json:"sessionMoves,omitempty"`
	// Refused counts the requests that a Site or a token does not allow. They are not among the Connections.
	Refused int64 `json:"refused,omitzero"`
	// Relayed says that a plain request was not inspected, and Tunneled that an uninspected tunnel was opened or has carried data.
	Relayed  bool `json:"relayed,omitzero"`
	Tunneled bool `json:"tunneled,omitzero"`
	// Cache has its hits in a row without a Proxy, under the Group that has fetched the response.
	Cache CacheUse `json:"cache,omitzero"`
}

// Tries counts the last try of each request and every try that a proxy is to blame for. Failures counts only the latter.
type Tries struct {
	Connections int64 `json:"connections,omitzero"`
	Failures    int64 `json:"failures,omitzero"`
}

// CheckHost is what epx asks a gateway for to see whether it is ready. Such a request is left out of the usage and the recent requests.
const CheckHost = "check.invalid"

// Other stands for the proxies or targets of a Usage that there was no room to tell apart.
const Other = "(other)"

// ReportResponse says for how long the gateway may use each lease of Report.Extend. One that is missing has ended.
type ReportResponse struct {
	Extended map[string]Millis `json:"extended,omitempty"`
	// Gateways counts those that are connected.
	Gateways int `json:"gateways,omitzero"`
	// Allowances respond to Report.Spending, by the ID of the Budget.
	Allowances map[string]budget.Allowance `json:"allowances,omitempty"`
	// Pauses are those that other gateways keep. They are in every response.
	Pauses []Pause `json:"pauses,omitempty"`
	// Rejecting, ExitEvents and LoginCookies are some that other gateways have reported.
	Rejecting    []RejectingSite `json:"rejecting,omitempty"`
	ExitEvents   []ExitEvent     `json:"exitEvents,omitempty"`
	LoginCookies []CookieDigest  `json:"loginCookies,omitempty"`
}

// ValidSession reports whether id is 1 to 64 URL-safe characters. It rejects . and .., which cannot be part of a URL's path.
func ValidSession(id string) bool {
	for i := range len(id) {
		if c := id[i]; (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') && c != '.' && c != '_' && c != '~' && c != '-' {
			return false
		}
	}
	return id != "" && id != "." && id != ".." && len(id) <= 64
}
