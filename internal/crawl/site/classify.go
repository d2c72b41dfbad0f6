package site

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Classification is what a response means, and why.
type Classification struct {
	Result Result
	// Rule names the deciding rule for logs, such as "rules[0]" or "status 403". It is empty if no
	// rule matched, and never contains text of the request or the response.
	Rule string
}

// ruleNames holds the precomputed names "rules[0]", "rules[1]" and so on for all rules that a Site
// can have, so that a match does not allocate.
var ruleNames = func() (names [MaxRules]string) {
	for i := range names {
		names[i] = "rules[" + strconv.Itoa(i) + "]"
	}
	return names
}()

// Classify applies the Site's rules and then the built-in ones to the response to a request for
// path, which is the request target.
//
// body returns the first bytes of the content as it was sent: without chunk framing, still
// compressed, and cut anywhere. It is called at most once, and only if the other conditions of a
// body rule match, or the response could be a small page with a challenge. Classify does not change
// or keep those bytes, and allocates only to decode or parse them. It does not check the expected
// texts, which need the whole body.
func (s Site) Classify(path string, response *message.Head, body func() []byte) Classification {
	c, _ := s.classify(path, response, body)
	return c
}

func (s Site) classify(path string, response *message.Head, body func() []byte) (Classification, Sign) {
	if s.Spec == nil {
		return builtIn(path, response, body)
	}

	var raw, content []byte
	fetched := false
	for i := range s.Spec.Rules {
		rule := &s.Spec.Rules[i]
		if !rule.Result.known() || !rule.Match.matchesHead(path, response) {
			continue
		}

		if text := rule.Match.BodyContains; text != "" {
			if !fetched {
				raw = body()
				content = decode(response, raw, BodyLimit)
				fetched = true
			}
			if !bytes.Contains(content, []byte(text)) {
				continue
			}
		}

		name := ruleNames[min(i, MaxRules-1)]
		return Classification{Result: rule.Result, Rule: name}, Sign{
			Outcome:   outcomeOf[rule.Result],
			Name:      name,
			Final:     rule.Result == Banned,
			Temporary: rule.Result == RateLimited,
		}
	}

	if fetched {
		return builtIn(path, response, func() []byte { return raw })
	}
	return builtIn(path, response, body)
}

// known reports whether this version understands r. It is false for a result that a later release
// of the operator has added.
func (r Result) known() bool { return r == OK || r == Banned || r == RateLimited }

// Matches reports whether m selects the response to a request for target. body is as in Classify.
func (m *Match) Matches(target string, response *message.Head, body func() []byte) bool {
	return m.matchesHead(target, response) &&
		(m.BodyContains == "" || bytes.Contains(decode(response, body(), BodyLimit), []byte(m.BodyContains)))
}

// matchesHead checks every condition except the one on the body.
func (m *Match) matchesHead(target string, response *message.Head) bool {
	return (len(m.Status) == 0 || slices.Contains(m.Status, response.Status)) &&
		(m.PathPrefix == "" || hasPathPrefix(target, m.PathPrefix)) &&
		(m.Header == nil || m.Header.matches(response))
}

// hasPathPrefix reports whether the path of a request target begins with prefix. It also accepts a
// target in absolute form, which is how clients send plain HTTP to a proxy.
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

func (h *HeaderMatch) matches(response *message.Head) bool { return h.Find(response) != nil }

// Find returns the first field of the response that h selects, or nil.
func (h *HeaderMatch) Find(response *message.Head) *message.Field {
	for i := range response.Fields {
		if f := &response.Fields[i]; f.Is(h.Name) && containsFold(f.Value, h.Contains) {
			return f
		}
	}
	return nil
}

func containsFold(s, part string) bool {
	for i := 0; i+len(part) <= len(s); i++ {
		if strings.EqualFold(s[i:i+len(part)], part) {
			return true
		}
	}
	return false
}

// IsOwnRule reports whether the name of a Classification's rule or of a Sign refers to a rule or an
// expected text that the user has written in a Site.
func IsOwnRule(name string) bool {
	return strings.HasPrefix(name, "rules[") || IsExpectation(name)
}

// IsExpectation reports whether the name of a Classification's rule or of a Sign refers to an entry
// of a Site's expect.
func IsExpectation(name string) bool { return strings.HasPrefix(name, expectPrefix) }
