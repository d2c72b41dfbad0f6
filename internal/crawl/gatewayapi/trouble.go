package gatewayapi

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// MaxFindings, MaxWaiting and MaxPauses are the most entries in Report.Findings, in Report.Waiting,
// and in Report.Pauses and Report.OwnPauses. MaxRejections is the most entries in Usage.Rejections.
const (
	MaxFindings   = 1000
	MaxWaiting    = 1000
	MaxPauses     = 1000
	MaxRejections = 8
)

// Finding is what a gateway has concluded about a site. A site can have several, with different
// conclusions.
type Finding struct {
	Namespace string `json:"namespace"`
	// Host is one host of the site.
	Host string `json:"host"`
	// Principal has made the last request to the site.
	Principal  string     `json:"principal"`
	Conclusion Conclusion `json:"conclusion"`
	// Unsure says that the evidence also fits a cause other than the finding's Conclusion.
	Unsure bool `json:"unsure,omitzero"`
	// Sign names the kind of rejection on which the finding is based, such as "503" or "timeout".
	// The names are the keys of Usage.Rejections.
	Sign string `json:"sign"`
	// For is how long the conclusion has held.
	For Millis `json:"for"`
	// Exits counts the exits that are paused because of this finding.
	Exits int `json:"exits,omitzero"`
	// EndsIn is how long it is until the end that the site has stated for its limit, or 0 if the
	// site has stated none.
	EndsIn Millis `json:"endsIn,omitzero"`
	// Login says that the limit applies to a client's cookies or authorization, so more exits do
	// not help.
	Login bool `json:"login,omitzero"`
	// ForbiddenPath is set if the only evidence is that the site has refused several URLs in a row,
	// which may simply be forbidden. It holds the leading directories of those URLs, as
	// site.PlainPrefix returns them.
	ForbiddenPath string `json:"forbiddenPath,omitzero"`
	// Section is set if the finding is about a part of the site. "/" is the whole of Host, when a
	// Site covers several hosts, and "/search" is a first path segment. A segment that could be a
	// secret is replaced by a hash, as in "/#1a2b3c4d".
	Section string `json:"section,omitzero"`
	// Platform is set if the finding is about all hosts of a hosting platform, such as Shopify,
	// that share one rate limit. Host is then an example. It is the platform's name, as
	// site.Index.PlatformOf returns it.
	Platform string `json:"platform,omitzero"`
	// Hosts counts the hosts that the finding covers. It is set for a finding with a Platform, and for
	// the conclusions SharedLimit and NeverServed. For NeverServed, the count covers the whole crawl.
	Hosts int `json:"hosts,omitzero"`
	// Timeout is the observed time after which queued clients disconnect. It is set for the
	// conclusion ClientsLeave.
	Timeout Millis `json:"timeout,omitzero"`
	// EnoughTimeout is a client timeout with which the clients would no longer disconnect while
	// they are queued (the conclusion ClientsLeave).
	EnoughTimeout Millis `json:"enoughTimeout,omitzero"`
	// EnoughConnections is a number of client connections with which the clients would no longer
	// time out while they are queued (the conclusion ClientsLeave). It is an alternative to raising
	// their timeout to EnoughTimeout.
	EnoughConnections int `json:"enoughConnections,omitzero"`
	// Responses counts the responses that led to the conclusion UnknownPage or RuleMatchesAll.
	Responses int  `json:"responses,omitzero"`
	Page      Page `json:"page,omitzero"`
	// Header is set for the conclusion SharedLimit, and describes the header field that the hosts
	// have in common. It is the field's name, or the name, a colon and the value. See IsHeaderText.
	Header string `json:"header,omitzero"`
}

// Conclusion is the behaviour of a site that a gateway has inferred.
type Conclusion string

// These are the conclusions that a gateway can draw about a site. Down, Silent, Failing and Testing
// describe the site's present state, and the others describe behaviour that was seen in the last minutes.
const (
	// Down means that every exit that was tried since the last normal response has failed or cannot
	// connect.
	Down Conclusion = "down"
	// Silent means that Host has accepted the principal's requests for several URLs, and has responded to
	// none of its requests since. It has no Sign.
	Silent Conclusion = "silent"
	// Failing means that some exits keep failing or cannot connect, while others work.
	Failing Conclusion = "failing"
	// Testing means that the site refuses some exits, and that it is not clear yet whether the
	// refusals will last.
	Testing Conclusion = "testing"
	// Recovered means that the site was down, or refused every exit, and works again. Finding.For
	// is then how long ago it came back.
	Recovered Conclusion = "recovered"
	// Limits means that the site rejects requests that come too fast, or too many at once.
	Limits Conclusion = "limits"
	// Bans means that the site blocks addresses for a long time, and sends them a response that
	// rejects their requests.
	Bans Conclusion = "bans"
	// Firewalls means that the site blocks addresses for a long time, and sends them no response.
	Firewalls Conclusion = "firewalls"
	// Forbids means that the site refuses some URLs through exits that work.
	Forbids Conclusion = "forbids"
	// DeadLinks means that signed links were given up with a refusal which no exit is known to have caused.
	DeadLinks Conclusion = "dead_links"
	// Errs means that some URLs or random requests fail.
	Errs Conclusion = "errs"
	// NoControl means that the site has refused requests, and that none of the pages that it serves
	// is suitable for a control request, with which the gateway tests an exit.
	NoControl Conclusion = "no_control"
	// RejectsClient means that the site challenges the crawler itself or rejects the gateway's
	// HTTP/1.1, so that no other exit helps.
	RejectsClient Conclusion = "rejects_client"
	// NeverServed means that the gateway has given up on some hosts of a crawl over many hosts,
	// because they have served that crawl no page. A principal has one such finding, whose Host is
	// the latest example. It has no Sign.
	NeverServed Conclusion = "never_served"
	// ClientsLeave means that the principal's clients disconnect while they are queued for Host.
	// Such a finding has no Sign.
	ClientsLeave Conclusion = "clients_leave"
	// RejectsCA means that clients of the principal keep rejecting the certificates that the
	// gateway issues for HTTPS inspection. A principal has one such finding, whose Host is an
	// example. It has no Sign.
	RejectsCA Conclusion = "rejects_ca"
	// NeedsSession means that a browser of the principal has no session, and that a cookie of Host
	// has gone through more than one exit. It has no Sign.
	NeedsSession Conclusion = "needs_session"
	// SplitLogin means that the requests of one of the principal's logins at Host have reached
	// several gateways, of which only one keeps the login on its exit. It has no Sign.
	SplitLogin Conclusion = "split_login"
	// SharedLimit means that many hosts that belong to no known hosting platform have rejected an
	// exit together, and that their pages have the header field that Finding.Header names. A
	// principal has one such finding in a namespace, whose Host is an example.
	SharedLimit Conclusion = "shared_limit"
	// UnknownPage means that many URLs get the same page or redirect, which no rule recognizes, and
	// that this includes a URL that had a different page before.
	UnknownPage Conclusion = "unknown_page"
	// RuleMatchesAll means that a rule of the Site has classified responses as blocked, and that no
	// page has passed the rules since the Site was changed, or that the site's pages have lost an
	// expected text. Finding.Sign names the rule.
	RuleMatchesAll Conclusion = "rule_matches_all"
)

// IsWarning reports whether c says that the rules that detect block pages probably misjudge the
// pages of one host.
func (c Conclusion) IsWarning() bool { return c == UnknownPage || c == RuleMatchesAll }

// AdvisesSession reports whether c is about cookies that a session would keep on one exit.
func (c Conclusion) AdvisesSession() bool { return c == NeedsSession || c == SplitLogin }

// IsAboutPrincipal reports whether c is about the requests of one principal. Any other conclusion
// holds for all principals that crawl the site.
func (c Conclusion) IsAboutPrincipal() bool {
	return c.IsWarning() || c.AdvisesSession() || c == NeverServed ||
		c == Silent || c == ClientsLeave || c == RejectsCA || c == SharedLimit
}

// CookieDigest is a keyed hash of a cookie. By exchanging such hashes, gateways notice that the
// requests of one login reach several gateways (the conclusion SplitLogin).
type CookieDigest uint64

// MaxLoginCookies bounds Report.LoginCookies and ReportResponse.LoginCookies.
const MaxLoginCookies = 128

// Waiting counts the requests of a principal that wait for an exit for one host. It does not count
// requests that wait for their turn at a rate-limited site.
type Waiting struct {
	Principal string    `json:"principal"`
	Host      string    `json:"host"`
	Cause     WaitCause `json:"cause"`
	Count     int       `json:"count"`
	// Longest is how long the oldest of the waiting requests has waited.
	Longest Millis `json:"longest"`
}

// WaitCause is what a request waits for.
type WaitCause string

// These are the things that a request can wait for.
const (
	// ForPause means that the request waits for a pause to end, such as the pause of an exit, a
	// login or a vendor. It also covers waiting for the result of a test request that the gateway
	// has sent on its own, or of other tries at a host that has served no page yet.
	ForPause WaitCause = "pause"
	// ForExit means that the request waits for an exit, because all exits are in cooldown, in a
	// blocked group, at capacity or unavailable.
	ForExit WaitCause = "exit"
	// ForBudget means that the request waits for an allowance from a Budget.
	ForBudget WaitCause = "budget"
	// ForOperator means that the request waits for the operator to be reachable again.
	ForOperator WaitCause = "operator"
)

// Pause says that a gateway sends nothing through an exit to a site, apart from its test requests.
// Some sites extend a block with each request, so the other gateways must pause too. The pause
// belongs to the first gateway that reports it, for as long as that gateway's reports list it.
// Reports with Uncounted set are ignored for this.
type Pause struct {
	Namespace string `json:"namespace"`
	// Site identifies the site. It is a site.Site.Key, or the key for a set of requests that is
	// paused separately, such as a site.SectionKey.
	Site string `json:"site"`
	// Exit is the ID of a proxy.
	Exit string `json:"exit"`
	// Principal is the principal whose request was rejected. At another gateway, the pause does not
	// apply to other principals, because that gateway cannot test whether the pause covers them.
	Principal string `json:"principal,omitzero"`
	// RejectedFor is how long the site has been rejecting the exit, so that the gateway that tests
	// the exit next need not count that time from zero.
	RejectedFor Millis `json:"rejectedFor,omitzero"`
	// Refused says that the site has refused the exit for so long that requests should no longer
	// wait for it.
	Refused bool `json:"refused,omitzero"`
	// Sign describes the last rejection.
	Sign site.Sign `json:"sign,omitzero"`
	// EndsPassed counts how often the site still rejected the exit after the end of a wait that it
	// had stated.
	EndsPassed int `json:"endsPassed,omitzero"`
}

// ExitEvent tells the other gateways how a site has just treated an exit.
type ExitEvent struct {
	// Namespace, Site and Exit are as in Pause.
	Namespace string        `json:"namespace"`
	Site      string        `json:"site"`
	Exit      string        `json:"exit"`
	Kind      ExitEventKind `json:"kind"`
	Age       Millis        `json:"age"`
	// Group is the group of the exit's proxy.
	Group string `json:"group,omitempty"`
	// Principal is the principal that made the last request to the site.
	Principal string `json:"principal,omitempty"`
}

// ExitEventKind says what has happened to an exit. A gateway ignores a kind that it does not know.
type ExitEventKind string

// These are the kinds of ExitEvent.
const (
	// ExitServed means that a request was sent through the exit, and has got a normal response. The
	// event's time is when the request was sent.
	ExitServed ExitEventKind = "served"
	// ExitBanned means that an exit that had worked was banned. A ban that only serves to try a new
	// address is ExitTried instead.
	ExitBanned ExitEventKind = "banned"
	// ExitRejected means that a rejection has arrived through the exit.
	ExitRejected ExitEventKind = "rejected"
	// ExitTried means that the exit was banned only to get a new address and try the site with it.
	// The operator may decline such a ban.
	ExitTried ExitEventKind = "tried"
)

// RejectingSite is a site that has just rejected a request. Reporting it asks the other gateways
// for their ExitEvents about that site.
type RejectingSite struct {
	// Namespace, Site and Principal are as in ExitEvent.
	Namespace string `json:"namespace"`
	Site      string `json:"site"`
	Principal string `json:"principal,omitempty"`
	// Facts say what kinds of rejection mean at the site, as the gateway has just learned.
	Facts []SiteFact `json:"facts,omitempty"`
}

// SiteFact says what one kind of rejection means at a site. A gateway ignores a Meaning that it
// does not know.
type SiteFact struct {
	Sign    site.Sign `json:"sign"`
	Meaning string    `json:"meaning"`
}

// MaxRejectingSites bounds Report.Rejecting and ReportResponse.Rejecting, and MaxSiteFacts bounds
// the Facts of each site.
const (
	MaxRejectingSites = 100
	MaxSiteFacts      = 16
)

// MaxExitEvents bounds Report.ExitEvents and ReportResponse.ExitEvents.
const MaxExitEvents = 500

// TrialInterval is the least time between two bans in one pool that only serve to try a new
// address, as Ban.Trial marks them.
const TrialInterval = 10 * time.Minute
