package site

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// challenges are the header fields with which bot defences mark their own responses, whatever the
// status.
var challenges = [...]HeaderMatch{
	{Name: "cf-mitigated", Contains: "challenge"},       // Cloudflare
	{Name: "x-amzn-waf-action", Contains: "challenge"},  // AWS WAF, with status 202
	{Name: "x-amzn-waf-action", Contains: "captcha"},    // AWS WAF, with status 405
	{Name: "x-vercel-mitigated", Contains: "challenge"}, // Vercel, often with status 429
	{Name: "x-dd-b"}, // DataDome, also with status 401
}

// byStatus maps the HTTP statuses that indicate a limit, a refusal or a failure by themselves to
// their Outcome.
var byStatus = map[int]Outcome{
	429: Limited,
	403: Refused, 430: Refused, 999: Refused, // Shopify sends 430, and LinkedIn 999
	500: Failed, 502: Failed, 503: Failed, 504: Failed, 520: Failed, 521: Failed, 522: Failed, 523: Failed, 524: Failed,
}

// blockPages are the path segments, without a file extension, that identify a block page. A
// redirect to such a page counts as a refusal.
var blockPages = []string{"captcha", "recaptcha", "showcaptcha", "validatecaptcha", "sorry"}

// builtIn classifies a response by the rules that apply to every site. body returns the beginning
// of the content, as in Classify.
func builtIn(path string, response *message.Head, body func() []byte) (Classification, Sign) {
	for i := range challenges {
		if challenges[i].matches(response) {
			return named(Refused, challenges[i].Name)
		}
	}

	status := response.Status
	mayLimit := status == http.StatusForbidden || status == http.StatusServiceUnavailable
	switch {
	case status == http.StatusForbidden && response.Find("Crawler-Error") != nil: // Cloudflare's pay per crawl
		return named(Unwelcome, "crawler-error")
	case status == http.StatusForbidden && quotaUsedUp(response):
		c, sign := ofStatus(Limited, status)
		c.Rule += " with no requests remaining"
		sign.Temporary = true
		return c, sign
	case mayLimit && response.Find("Retry-After") != nil:
		// Varnish and Fastly put Retry-After on every error of their own, so the Sign is the same
		// as for the status alone.
		_, sign := ofStatus(byStatus[status], status)
		return Classification{Result: RateLimited, Rule: "status " + sign.Name + " with Retry-After"}, sign
	case status == http.StatusTeapot && response.Find("Retry-After") != nil:
		c, sign := ofStatus(Limited, status)
		c.Rule += " with Retry-After"
		return c, sign
	case byStatus[status] == Limited:
		// A site that asks for a lower rate gets one, whatever page it shows.
		return ofStatus(Limited, status)
	}

	if known := findKnownPage(response, body); known != nil {
		return known.classify(status)
	}

	switch {
	case byStatus[status] != Normal:
		return ofStatus(byStatus[status], status)
	// Proxies use these statuses for their own errors, including proxies in front of a site.
	case status >= 590 && status <= 599:
		return ofStatus(Failed, status)
	case status/100 == 3:
		if page := blockPageOf(path, response); page != "" {
			return Classification{
				Result: Banned,
				Rule:   "redirect to " + page,
			}, Sign{Outcome: Refused, Name: "redirect to " + page}
		}
	}
	return Classification{Result: OK}, Sign{}
}

func named(outcome Outcome, name string) (Classification, Sign) {
	return Classification{Result: Banned, Rule: name}, Sign{Outcome: outcome, Name: name, Final: true}
}

func ofStatus(outcome Outcome, status int) (Classification, Sign) {
	sign := Sign{Outcome: outcome, Name: strconv.Itoa(status)}
	switch outcome {
	case Limited:
		return Classification{Result: RateLimited, Rule: "status " + sign.Name}, sign
	case Refused:
		return Classification{Result: Banned, Rule: "status " + sign.Name}, sign
	default:
		return Classification{Result: OK}, sign
	}
}

// blockPageOf returns the entry of blockPages that the response redirects to. It returns "" if
// there is none, or if the client itself has asked for such a page.
func blockPageOf(path string, response *message.Head) string {
	location := response.Find("Location")
	if location == nil || findBlockPage(path) != "" {
		return ""
	}
	return findBlockPage(location.Value)
}

func findBlockPage(target string) string {
	u, err := url.Parse(target)
	if err != nil {
		return ""
	}

	for segment := range strings.SplitSeq(strings.ToLower(u.Path), "/") {
		name, _, _ := strings.Cut(segment, ".")
		if i := slices.Index(blockPages, name); i >= 0 {
			return blockPages[i]
		}
	}
	return ""
}
