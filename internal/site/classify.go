package site

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// Classification is what a response means, and why.
type Classification struct {
	Result Result
	// Rule names the deciding rule for logs, such as "rules[0]" or "status 403". It is empty if no rule matched, and never contains
	// text of the request or the response.
	Rule string
}

// challenges are the header fields with which bot defences mark their own responses, whatever the status.
var challenges = [...]HeaderMatch{
	{Name: "cf-mitigated", Contains: "challenge"},       // Cloudflare
	{Name: "x-amzn-waf-action", Contains: "challenge"},  // AWS WAF, with status 202
	{Name: "x-amzn-waf-action", Contains: "captcha"},    // AWS WAF, with status 405
	{Name: "x-vercel-mitigated", Contains: "challenge"}, // Vercel, often with status 429
	{Name: "x-dd-b"}, // DataDome, also with status 401
}

// ruleNames has the names of the rules that a Site can have, so that a match does not allocate.
var ruleNames = func() (names [MaxRules]string) {
	for i := range names {
		names[i] = "rules[" + strconv.Itoa(i) + "]"
	}
	return names
}()

// Classify applies the Site's rules and then the built-in ones to the response to a request for path, which is the request target.
//
// body returns the first bytes of the content as it was sent: without chunk framing, still compressed, and cut anywhere. It is called
// at most once, and only if the other conditions of a body rule match. Classify does not change or keep those bytes, and allocates
// only to decode them.
func (s Site) Classify(path string, response *message.Head, body func() []byte) Classification {
	if s.Spec == nil {
		return builtIn(response)
	}
	var content []byte
	fetched := false
	for i := range s.Spec.Rules {
		rule := &s.Spec.Rules[i]
		if !rule.Result.known() || !rule.Match.matchesHead(path, response) {
			continue
		}
		if text := rule.Match.BodyContains; text != "" {
			if !fetched {
				content = decode(response, body())
				fetched = true
			}
			if !bytes.Contains(content, []byte(text)) {
				continue
			}
		}
		return Classification{Result: rule.Result, Rule: ruleNames[min(i, MaxRules-1)]}
	}
	return builtIn(response)
}

func builtIn(response *message.Head) Classification {
	for i := range challenges {
		if challenges[i].matches(response) {
			return Classification{Result: Banned, Rule: challenges[i].Name}
		}
	}
	switch {
	case response.Status == http.StatusTooManyRequests:
		return Classification{Result: RateLimited, Rule: "status 429"}
	case response.Status == http.StatusServiceUnavailable && response.Find("Retry-After") != nil:
		return Classification{Result: RateLimited, Rule: "status 503 with Retry-After"}
	case response.Status == http.StatusForbidden:
		return Classification{Result: Banned, Rule: "status 403"}
	}
	return Classification{Result: OK}
}

// known is false for a result that a later release of the operator has added.
func (r Result) known() bool { return r == OK || r == Banned || r == RateLimited }

// Matches reports whether m selects the response to a request for target. body is as in Classify.
func (m *Match) Matches(target string, response *message.Head, body func() []byte) bool {
	return m.matchesHead(target, response) && (m.BodyContains == "" || bytes.Contains(decode(response, body()), []byte(m.BodyContains)))
}

// matchesHead checks every condition except the one on the body.
func (m *Match) matchesHead(target string, response *message.Head) bool {
	return (len(m.Status) == 0 || slices.Contains(m.Status, response.Status)) &&
		(m.PathPrefix == "" || hasPathPrefix(target, m.PathPrefix)) &&
		(m.Header == nil || m.Header.matches(response))
}

// hasPathPrefix also accepts a target in absolute form, which is how clients send plain HTTP to a proxy.
func hasPathPrefix(target, prefix string) bool {
	if strings.HasPrefix(target, "/") {
		return strings.HasPrefix(target, prefix)
	}
	_, rest, absolute := strings.Cut(target, "://")
	if !absolute {
		return false
	}
	afterHost := ""
	if i := strings.IndexAny(rest, "/?"); i >= 0 {
		afterHost = rest[i:]
	}
	// An empty path means "/".
	return strings.HasPrefix(strings.TrimPrefix(afterHost, "/"), strings.TrimPrefix(prefix, "/"))
}

func (h *HeaderMatch) matches(response *message.Head) bool {
	for i := range response.Fields {
		if f := &response.Fields[i]; f.Is(h.Name) && containsFold(f.Value, h.Contains) {
			return true
		}
	}
	return false
}

func containsFold(s, part string) bool {
	for i := 0; i+len(part) <= len(s); i++ {
		if strings.EqualFold(s[i:i+len(part)], part) {
			return true
		}
	}
	return false
}
