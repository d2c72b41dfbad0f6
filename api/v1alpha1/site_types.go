package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// KindSite is the kind of a Site.
const KindSite = "Site"

// Reasons of the Ready condition of a Site, which is True unless other Sites govern all of its hosts.
const (
	SiteReasonInUse          = "InUse"
	SiteReasonPartlyShadowed = "PartlyShadowed"
	SiteReasonShadowed       = "Shadowed"
)

// ConditionApplied is present, and False, only while a part of the spec of a Site or a Proxy has no effect.
const ConditionApplied = "Applied"

// Reasons of the Applied condition.
const (
	ReasonTenantTrustNotAllowed = "TenantTrustNotAllowed"
	ReasonInvalidSiteCA         = "InvalidSiteCA"
	SiteReasonHostTooBroad      = "HostTooBroad"
)

// Site says how a crawled site shows that it blocks a request, and how the exits of the Site's namespace are used for it.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=egress
// +kubebuilder:printcolumn:name="Hosts",type=string,JSONPath=`.spec.hosts`
// +kubebuilder:printcolumn:name="Rate",type=string,JSONPath=`.spec.rateLimit.total`
// +kubebuilder:printcolumn:name="Per-Exit",type=string,JSONPath=`.spec.rateLimit.perExit`
// +kubebuilder:printcolumn:name="Learned",type=string,JSONPath=`.status.pacing.learnedPerExit`
// +kubebuilder:printcolumn:name="Waiting",type=integer,JSONPath=`.status.pacing.waiting`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Header",type=string,JSONPath=`.spec.hostsWithHeader.name`,priority=1
type Site struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec describes the site.
	// +required
	Spec SiteSpec `json:"spec"`
	// status says whether the Site is in use, and how it is paced.
	// +kubebuilder:default={observedGeneration: 0}
	// +optional
	Status SiteStatus `json:"status,omitempty,omitzero"`
}

// SiteList is a list of Sites.
// +kubebuilder:object:root=true
type SiteList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Site `json:"items"`
}

// SiteSpec describes a crawled site.
// +kubebuilder:validation:XValidation:rule="!(has(self.mirror) && self.mirror && has(self.passthrough) && self.passthrough)",message="mirror cannot be combined with passthrough, which turns inspection off",fieldPath=".mirror"
// +kubebuilder:validation:XValidation:rule="has(self.hosts) || has(self.hostsWithHeader)",message="a Site needs hosts or hostsWithHeader",fieldPath=".hosts",reason=FieldValueRequired
// +kubebuilder:validation:XValidation:rule="!has(self.hostsWithHeader) || !(has(self.hosts) || has(self.rules) || has(self.expect) || has(self.cooldown) || has(self.maxTries) || has(self.controlPath) || has(self.repeatablePosts) || has(self.mirror) || has(self.streaming) || has(self.passthrough) || has(self.insecureSkipVerify) || has(self.refuse) || has(self.robots) || has(self.rateLimit) || has(self.learning) || has(self.maxTier))",messageExpression="'cannot be combined with ' + (has(self.hosts) ? 'hosts' : has(self.rules) ? 'rules' : has(self.expect) ? 'expect' : has(self.cooldown) ? 'cooldown' : has(self.maxTries) ? 'maxTries' : has(self.controlPath) ? 'controlPath' : has(self.repeatablePosts) ? 'repeatablePosts' : has(self.mirror) ? 'mirror' : has(self.streaming) ? 'streaming' : has(self.passthrough) ? 'passthrough' : has(self.insecureSkipVerify) ? 'insecureSkipVerify' : has(self.refuse) ? 'refuse' : has(self.robots) ? 'robots' : has(self.rateLimit) ? 'rateLimit' : has(self.learning) ? 'learning' : 'maxTier') + '; put that in a separate Site, for the hosts by name or for *'",fieldPath=".hostsWithHeader",reason=FieldValueForbidden
type SiteSpec struct {
	// hosts are host names, each with its subdomains, or IP addresses. They share cooldowns. "*" stands for every host that no
	// Site of the namespace names, and each of those is counted separately. If several Sites match a host, the one with the longest
	// matching host governs it, and then the one whose name sorts first. A Site needs either hosts or hostsWithHeader.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Hosts []SiteHost `json:"hosts,omitempty"`
	// hostsWithHeader takes the place of hosts, and names a platform: the hosts whose inspected responses have this header field. Once
	// several of them reject the same exit, they share pauses and learned rates. Shopify is built in. Such a Site can have no other
	// field, because a host's platform is unknown until it has responded, and any host can forge a header field. Other settings come
	// from the host's own Site, or from the one for "*".
	// +optional
	HostsWithHeader *HeaderMatch `json:"hostsWithHeader,omitempty"`
	// rules classify the responses to inspected requests. The first rule that matches decides, and the built-in rules follow.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +optional
	Rules []SiteRule `json:"rules,omitempty"`
	// expect lists texts or patterns that good pages have. Unless a rule matches, a page with the status 200 or 202 that lacks one of them is
	// retried and marked as banned. That bans an exit only if a page that had the text has lost it.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Expect []ExpectedText `json:"expect,omitempty"`
	// cooldown is how long a banned exit is not used for these hosts. Defaults to --cooldown-window. For exits that cannot be
	// replaced, use the length of the site's bans.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('720h'))",message="cooldown must be between 1s and 720h"
	// +optional
	Cooldown *Duration `json:"cooldown,omitempty"`
	// maxTries limits how often an inspected request reaches the site. A try does not count if its proxy has failed, or if its exit was also
	// rejected for a URL that works. Without it, four tries count, and more while the site has rejected several recent tries. With a list of one
	// or two proxies, a URL that always gets 503 can then reach the site 14 times. The value 1 turns retries and control requests off.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=20
	// +optional
	MaxTries *int32 `json:"maxTries,omitempty"`
	// controlPath is a page that the site serves to every exit that it accepts, and not from a cache. The gateway requests it to
	// tell a banned exit from a forbidden URL, and then fetches no other page on its own. Defaults to a URL that the same client has
	// fetched recently.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="self.matches('^/[!-~]*$') && !self.contains('#')",message="controlPath must begin with / and have no # in it; percent-encode spaces and characters outside ASCII"
	// +optional
	ControlPath string `json:"controlPath,omitempty"`
	// repeatablePosts lists how the paths of POSTs begin that only read, such as /graphql or /search. The gateway retries those like
	// a GET, if the body has at most 1 MiB. Every other POST reaches the site once.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +optional
	RepeatablePosts []PathPrefix `json:"repeatablePosts,omitempty"`
	// mirror shows these hosts the client's own TLS handshake and HTTP/2 under inspection, instead of the gateway's handshake and
	// HTTP/1.1. It does not turn inspection on, and cannot be combined with passthrough.
	// +optional
	Mirror bool `json:"mirror,omitempty"`
	// streaming makes inspection pass each body on as it arrives, after at most a second for the rules that read it. The gateway then
	// holds no body back until it is complete, resumes none with Range, and starts no second try beside a silent one.
	// +optional
	Streaming bool `json:"streaming,omitempty"`
	// passthrough makes the gateway relay TLS to these hosts unchanged, even if the client asks for inspection. Use it for clients
	// that pin certificates, and for sites that block inspected requests even with mirror.
	// +optional
	Passthrough bool `json:"passthrough,omitempty"`
	// insecureSkipVerify makes inspection accept any certificate for these hosts, so that a proxy can read and forge their traffic.
	// It needs the operator's --inspect-allow-tenant-trust, and never applies to "*" or a public suffix such as co.uk.
	// +optional
	InsecureSkipVerify bool `json:"insecureSkipVerify,omitempty"`
	// refuse lists the kinds of request that get 403 from the gateway instead of an exit of this namespace: image, font, media, style,
	// script, or all. Only all works without inspection.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Refuse []ResourceKind `json:"refuse,omitempty"`
	// robots makes the gateway obey each host's robots.txt. An inspected request for a disallowed URL gets 403. Only Crawl-delay applies
	// to an uninspected tunnel, and so with passthrough.
	// +optional
	Robots *SiteRobots `json:"robots,omitempty"`
	// rateLimit paces the requests for these hosts across all gateway replicas. An uninspected tunnel counts as one request, and
	// direct leases are not paced. A lower rate that is learned from rate_limited responses applies as well.
	// +optional
	RateLimit SiteRateLimit `json:"rateLimit,omitempty,omitzero"`
	// learning says whether the gateway draws conclusions from rejections. With Disabled, it still retries, and keeps to rateLimit,
	// Crawl-delay and stated ends such as Retry-After. But it learns no rate, pauses and bans no exit on its own, and drops what it
	// has learned. Defaults to Enabled.
	// +optional
	Learning Learning `json:"learning,omitempty"`
	// maxTier is the highest tier of the proxies that these hosts may use, through the gateway and with a lease. If unset, every
	// tier may be used.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=9
	// +optional
	MaxTier *int32 `json:"maxTier,omitempty"`
}

// Learning says whether the gateway draws conclusions from rejections. The values are not On and Off, which YAML reads as booleans.
// +kubebuilder:validation:Enum=Enabled;Disabled
type Learning string

// The values of Learning.
const (
	LearningEnabled  Learning = "Enabled"
	LearningDisabled Learning = "Disabled"
)

// ExpectedText describes what good pages have, as a text or as a pattern.
// +kubebuilder:validation:XValidation:rule="has(self.text) != has(self.pattern)",message="must have either text or pattern"
type ExpectedText struct {
	// text must occur in the decompressed body. It is compared as UTF-8, and case matters. A body that the gateway has not read to its
	// end is accepted.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Text string `json:"text,omitempty"`
	// pattern is a regular expression in RE2 syntax that must match somewhere in the decompressed body, such as
	// `class="price">\d|Sold out`. An entry has either text or pattern.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="''.matches(self) in [true, false]",message="must be a regular expression in RE2 syntax"
	// +optional
	Pattern string `json:"pattern,omitempty"`
	// pathPrefix is how the path and query of those pages begin, as the client has sent them. With it, JSON, plain text and empty
	// responses are checked too. Defaults to every HTML page.
	// +optional
	PathPrefix PathPrefix `json:"pathPrefix,omitempty"`
}

// ResourceKind is a kind of request that a Site can refuse.
// +kubebuilder:validation:Enum=image;font;media;style;script;all
type ResourceKind string

// SiteRobots says which rules of a robots.txt apply.
type SiteRobots struct {
	// userAgent is the crawler's product token, such as examplebot. It selects the file's rules in any case, and those for * apply if
	// the file does not name it. The User-Agent of requests is not changed.
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_.-]+$')",message="must be the crawler's name without a version, such as examplebot, in letters, digits, dots, hyphens and underscores"
	// +required
	UserAgent string `json:"userAgent"`
}

// PathPrefix is how a request's path and query begin, as the client has sent them.
// +kubebuilder:validation:MaxLength=1024
// +kubebuilder:validation:XValidation:rule="self.matches('^/[!-~]*$')",message="must begin with /; percent-encode spaces and characters outside ASCII"
type PathPrefix string

// SiteRateLimit has the highest rates at which a site gets requests.
type SiteRateLimit struct {
	// total is the rate of all exits of the namespace together, such as 20/s. Principals share it evenly.
	// +optional
	Total Rate `json:"total,omitempty"`
	// perExit is the rate of each exit, such as 30/m.
	// +optional
	PerExit Rate `json:"perExit,omitempty"`
}

// Rate is a number of requests in a time, such as 20/s, 30/m, 100/h or 7/2s.
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:XValidation:rule="self.matches('^([1-9][0-9]{0,5})/([1-9][0-9]{0,2})?([smh])$')",message="must be a rate above zero, such as 20/s, 30/m, 100/h or 7/2s, with at most 999999 requests in at most 999 units"
type Rate string

// SiteHost is a host name or an IP address in the form of a lease's target, or "*".
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:XValidation:rule="self == '*' || (isIP(self) ? ip.isCanonical(self) : self.matches('^[a-z0-9_-]{1,63}([.][a-z0-9_-]{1,63})*$') && !self.matches('(^|[.])([0-9]+|0x[0-9a-f]*)$'))",message="must be a lower-case host name such as shop.example (which includes its subdomains; without scheme, port, wildcard or trailing dot; international names as xn--), an IP address in its shortest form, or *"
type SiteHost string

// SiteRule gives a result to the responses that it matches.
type SiteRule struct {
	// match selects responses. It needs at least one condition, and all of its conditions must hold.
	// +required
	Match ResponseMatch `json:"match"`
	// result is what such a response means. The gateway confirms banned with a control request before it bans the exit.
	// +required
	Result SiteResult `json:"result"`
}

// SiteResult is what a response means.
// +kubebuilder:validation:Enum=ok;banned;rate_limited
type SiteResult string

// The results of a SiteRule.
const (
	SiteResultOK          SiteResult = "ok"
	SiteResultBanned      SiteResult = "banned"
	SiteResultRateLimited SiteResult = "rate_limited"
)

// ResponseMatch selects responses.
// +kubebuilder:validation:MinProperties=1
type ResponseMatch struct {
	// status lists status codes from 200 to 999, of which the response must have one.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=200
	// +kubebuilder:validation:items:Maximum=999
	// +optional
	Status []int32 `json:"status,omitempty"`
	// pathPrefix is how the request's path and query must begin, as the client has sent them.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="self.matches('^/[!-~]*$')",message="pathPrefix must begin with /; percent-encode spaces and characters outside ASCII"
	// +optional
	PathPrefix string `json:"pathPrefix,omitempty"`
	// header is a header field that the response must have.
	// +optional
	Header *HeaderMatch `json:"header,omitempty"`
	// bodyContains is a text that the first 64 KiB of the decompressed body must contain. It is compared as UTF-8, and case matters.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	BodyContains string `json:"bodyContains,omitempty"`
}

// HeaderMatch selects responses by a header field.
type HeaderMatch struct {
	// name is the field's name, in any case.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_.-]+$')",message="name must be the name of a header field, without a colon"
	// +required
	Name string `json:"name"`
	// contains is a text that the field's value must contain, in any case. Without it, every value matches.
	// +kubebuilder:validation:MaxLength=256
	// +optional
	Contains string `json:"contains,omitempty"`
}

// SiteStatus says whether a Site is in use, and how it is paced.
type SiteStatus struct {
	// observedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// shadowed lists the hosts that another Site of the namespace governs, because it names them too and its name sorts first.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Shadowed []ShadowedHost `json:"shadowed,omitempty"`
	// pacing is present while the Site has a learned rate, or has had paced requests in the last minute. It is updated at most every
	// 30 seconds, and only if a rate has changed by a tenth or the queue by a factor of two. /v1/usage has the current values.
	// +optional
	Pacing *SitePacing `json:"pacing,omitempty"`
	// conditions has Ready, whose reason is InUse, PartlyShadowed or Shadowed. If all hosts are shadowed, it is False and Stalled is True.
	// While a field has no effect, Applied is False with the reason TenantTrustNotAllowed or HostTooBroad.
	// +kubebuilder:validation:XValidation:rule="self.all(c, c.lastTransitionTime >= timestamp('0001-01-01T00:00:00Z'))",message="lastTransitionTime must be a time in the form 2006-01-02T15:04:05Z"
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// SitePacing has the rates and the queue of a Site.
type SitePacing struct {
	SiteRateLimit `json:",inline"`

	// learnedPerExit is the rate of each exit that was learned from rate_limited responses. For "*", it is the lowest of any host.
	// +optional
	LearnedPerExit Rate `json:"learnedPerExit,omitempty"`
	// waiting counts the requests that wait for their turn.
	// +optional
	Waiting int64 `json:"waiting"`
	// waitSeconds is for how long the first of them has waited.
	// +optional
	WaitSeconds int64 `json:"waitSeconds"`
}

// ShadowedHost is a host that another Site governs.
type ShadowedHost struct {
	// host is an entry of spec.hosts.
	// +kubebuilder:validation:MaxLength=253
	Host string `json:"host"`
	// by is the name of the Site that governs it.
	// +kubebuilder:validation:MaxLength=253
	By string `json:"by"`
}
