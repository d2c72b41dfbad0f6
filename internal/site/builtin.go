package site

import (
	"bytes"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// challenges are the header fields with which bot defences mark their own responses, whatever the status.
var challenges = [...]HeaderMatch{
	{Name: "cf-mitigated", Contains: "challenge"},       // Cloudflare
	{Name: "x-amzn-waf-action", Contains: "challenge"},  // AWS WAF, with status 202
	{Name: "x-amzn-waf-action", Contains: "captcha"},    // AWS WAF, with status 405
	{Name: "x-vercel-mitigated", Contains: "challenge"}, // Vercel, often with status 429
	{Name: "x-dd-b"}, // DataDome, also with status 401
}

// byStatus has the statuses that are not normal by themselves.
var byStatus = map[int]Outcome{
	429: Limited,
	403: Refused, 430: Refused, 999: Refused, // Shopify sends 430, and LinkedIn 999
	500: Failed, 502: Failed, 503: Failed, 504: Failed, 520: Failed, 521: Failed, 522: Failed, 523: Failed, 524: Failed,
}

// blockPages are the segments of a path, without any extension, that make a redirect to it a refusal.
var blockPages = []string{"captcha", "recaptcha", "showcaptcha", "validatecaptcha", "sorry"}

// Markers are looked for in the first markerReach bytes of HTML responses that have at most markerPage bytes as they are sent.
const markerReach, markerPage = 8 << 10, 32 << 10

// markers are the texts by which a challenge with a successful status is known.
var markers = [...]struct {
	name  string
	texts []string
	// most bounds the page, unless it is 0.
	most    int
	outcome Outcome
}{
	{name: "CrowdSec", texts: []string{"<title>CrowdSec Captcha</title>"}, outcome: Refused},
	{name: "Imperva", texts: []string{"<iframe", "_Incapsula_Resource"}, most: 2 << 10, outcome: Refused}, // ordinary pages load that script too
	{name: "Anubis", texts: []string{`id="anubis_challenge"`}, outcome: Unwelcome},
}

// builtIn applies the rules that hold for every site. body is as in Classify.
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
		// Varnish and Fastly put the field on every error of their own, so the sign stays that of the status.
		_, sign := ofStatus(byStatus[status], status)
		return Classification{Result: RateLimited, Rule: "status " + sign.Name + " with Retry-After"}, sign
	case byStatus[status] != Normal:
		return ofStatus(byStatus[status], status)
	case status/100 == 3:
		if page := blockPageOf(path, response); page != "" {
			return Classification{Result: Banned, Rule: "redirect to " + page}, Sign{Outcome: Refused, Name: "redirect to " + page}
		}
	case status/100 == 2:
		return byMarker(response, body)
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

// blockPageOf returns the entry of blockPages that the response leads to, unless the client has asked for such a page itself.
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

func byMarker(response *message.Head, body func() []byte) (Classification, Sign) {
	normal := Classification{Result: OK}
	kind := response.Find("Content-Type")
	if kind == nil || !strings.HasPrefix(kind.Value, "text/html") || response.Length > markerPage {
		return normal, Sign{}
	}
	sent := body()
	if len(sent) > markerPage {
		return normal, Sign{}
	}
	page := decode(response, sent, markerReach)
	missing := func(text string) bool { return !bytes.Contains(page, []byte(text)) }
	for i := range markers {
		if m := &markers[i]; (m.most == 0 || len(page) <= m.most) && !slices.ContainsFunc(m.texts, missing) {
			return named(m.outcome, m.name)
		}
	}
	return normal, Sign{}
}
