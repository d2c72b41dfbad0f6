package proxyspec

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Meaning is what an error response of a vendor means.
type Meaning string

// These are the meanings that a rule can give to an error. They are the same as in the Proxy's
// spec.
const (
	Exhausted      Meaning = "Exhausted"
	NoExit         Meaning = "NoExit"
	SiteProhibited Meaning = "SiteProhibited"
	AccountLimited Meaning = "AccountLimited"
	SiteLimited    Meaning = "SiteLimited"
	RequestRefused Meaning = "RequestRefused"
)

// LoginRejected is the meaning of a response that rejects the credentials. No rule can state it.
const LoginRejected Meaning = "LoginRejected"

// known reports whether this version understands m. It is false for a meaning that a later release
// of the operator has added.
func (m Meaning) known() bool {
	return m == Exhausted || m == NoExit || m == SiteProhibited || m == RequestRefused || m.IsLimit()
}

// IsLimit reports whether m is a temporary limit, so that the vendor accepts the same request again
// after a pause.
func (m Meaning) IsLimit() bool { return m == AccountLimited || m == SiteLimited }

// ErrorRule gives a meaning to the error responses that it matches.
type ErrorRule struct {
	Match          site.Match `json:"match"`
	ReasonContains string     `json:"reasonContains,omitzero"`
	Meaning        Meaning    `json:"meaning"`
}

// VendorError says that an ErrorRule has matched the proxy's response.
type VendorError struct {
	Meaning Meaning
	// Reason has the response's status, and quotes the parts of the response that the ErrorRule has
	// matched. It is printable ASCII, and never contains the proxy's credentials.
	Reason string
	// RetryAfter is how long the vendor has asked to wait, or 0.
	RetryAfter time.Duration
}

func (e *VendorError) Error() string { return "the vendor responded with " + e.Reason }

// Explain returns a *VendorError if a rule of p matches the response to a plain request, and
// otherwise nil. The response can come from the site, so a rule with only a status applies only to
// the statuses 402 and 407, which come from a proxy. body returns the beginning of the content, as
// in site.Site.Classify, but can be called several times.
func (p *Proxy) Explain(response *message.Head, body func() []byte) error {
	return p.explain(response, body,
		response.Status == http.StatusProxyAuthRequired || response.Status == http.StatusPaymentRequired)
}

// ExplainOwn matches the vendor's error rules against a response as Explain does, but for a
// response that is known to come from the proxy and not from the site.
func (p *Proxy) ExplainOwn(response *message.Head, body func() []byte) error {
	return p.explain(response, body, true)
}

func (p *Proxy) explain(response *message.Head, body func() []byte, own bool) error {
	if response.Status < http.StatusBadRequest {
		return nil
	}

	for i := range p.Errors {
		rule := &p.Errors[i]
		if !rule.Meaning.known() || !own && rule.hasOnlyStatus() {
			continue
		}
		if strings.Contains(strings.ToLower(response.Reason), strings.ToLower(rule.ReasonContains)) &&
			rule.Match.Matches("", response, body) {
			return &VendorError{
				Meaning:    rule.meaningOf(response),
				Reason:     p.describe(response, rule),
				RetryAfter: retryAfter(response),
			}
		}
	}
	return nil
}

// retryAfter returns the response's Retry-After if that is a number of seconds, and otherwise 0. It
// does not read a date, because that would need a clock.
func retryAfter(response *message.Head) time.Duration {
	field := response.Find("Retry-After")
	if field == nil {
		return 0
	}

	seconds, err := strconv.ParseUint(field.Value, 10, 32)
	if err != nil {
		return 0
	}
	return time.Duration(seconds) * time.Second
}

func (r *ErrorRule) hasOnlyStatus() bool {
	return r.ReasonContains == "" && r.Match.Header == nil && r.Match.BodyContains == ""
}

// meaningOf returns the meaning of a response that r matches. A NoExit rule that names only a
// header field matches all errors of its vendor. With such a rule, a 401 or 407 means LoginRejected
// instead, because another exit does not help against a wrong password.
func (r *ErrorRule) meaningOf(response *message.Head) Meaning {
	m := &r.Match
	namesOnlyField := m.Header != nil && m.Header.Contains == "" &&
		len(m.Status) == 0 && m.BodyContains == "" && r.ReasonContains == ""
	asksForLogin := response.Status == http.StatusProxyAuthRequired || response.Status == http.StatusUnauthorized
	if r.Meaning == NoExit && namesOnlyField && asksForLogin {
		return LoginRejected
	}
	return r.Meaning
}

// describe returns the VendorError.Reason for a response that rule matches. The body can be a whole
// page, so describe quotes only the text that the rule looks for in it.
func (p *Proxy) describe(response *message.Head, rule *ErrorRule) string {
	parts := []string{"status " + strconv.Itoa(response.Status)}
	if rule.ReasonContains != "" {
		parts = append(parts, p.quote(response.Reason))
	}
	if h := rule.Match.Header; h != nil {
		parts = append(parts, p.quote(h.Name+": "+h.Find(response).Value))
	}
	if text := rule.Match.BodyContains; text != "" {
		parts = append(parts, strconv.QuoteToASCII(text))
	}
	return strings.Join(parts, " and ")
}
