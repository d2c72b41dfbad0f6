package site

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

func head(status int, lines ...string) *message.Head {
	h := &message.Head{Status: status}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		h.Fields = append(h.Fields, message.Field{Line: line, Name: name, Value: value})
	}
	return h
}

func TestBuiltInRules(t *testing.T) {
	for _, c := range []struct {
		response *message.Head
		want     Classification
	}{
		{head(200, "Server: cloudflare", "X-DataDome: protected"), Classification{OK, ""}},
		{head(401), Classification{OK, ""}},
		{head(404), Classification{OK, ""}},
		{head(503), Classification{OK, ""}},
		{head(301, "Retry-After: 5"), Classification{OK, ""}},
		{head(403), Classification{Banned, "status 403"}},
		{head(403, "Retry-After: 5"), Classification{RateLimited, "status 403 with Retry-After"}},
		{head(403, "X-RateLimit-Remaining: 0"), Classification{RateLimited, "status 403 with no requests remaining"}},
		{head(403, "RateLimit-Remaining: 0"), Classification{RateLimited, "status 403 with no requests remaining"}},
		{head(403, "X-RateLimit-Remaining: 10"), Classification{Banned, "status 403"}},
		{head(200, "X-RateLimit-Remaining: 0"), Classification{OK, ""}},
		{head(430), Classification{Banned, "status 430"}},
		{head(999), Classification{Banned, "status 999"}},
		{
			head(302, "Location: https://www.shop.example/sorry/index?continue=1"),
			Classification{Banned, "redirect to sorry"},
		},
		{head(303, "Location: /errors/validateCaptcha.html"), Classification{Banned, "redirect to validatecaptcha"}},
		{head(301, "Location: /books/sorry-not-sorry"), Classification{OK, ""}},
		{head(302, "Location: /search?q=/captcha/"), Classification{OK, ""}},
		{head(429), Classification{RateLimited, "status 429"}},
		{head(418), Classification{OK, ""}},
		{head(418, "Retry-After: 5"), Classification{RateLimited, "status 418 with Retry-After"}},
		{head(451, "Retry-After: 5"), Classification{OK, ""}},
		{head(503, "retry-after: 5"), Classification{RateLimited, "status 503 with Retry-After"}},
		{head(429, "Cf-Mitigated: challenge"), Classification{Banned, "cf-mitigated"}},
		{head(202, "x-amzn-waf-action: challenge"), Classification{Banned, "x-amzn-waf-action"}},
		{head(405, "x-amzn-waf-action: captcha"), Classification{Banned, "x-amzn-waf-action"}},
		{head(429, "X-Vercel-Mitigated: challenge"), Classification{Banned, "x-vercel-mitigated"}},
		{head(401, "X-DD-B: 1"), Classification{Banned, "x-dd-b"}},
	} {
		if got := (Site{}).Classify("/", c.response, nil); got != c.want {
			t.Errorf("%d %v: got %v, want %v", c.response.Status, c.response.Fields, got, c.want)
		}
	}
}

func TestTheFirstMatchingRuleDecidesAndTheBodyIsReadOnlyIfNeeded(t *testing.T) {
	s := Site{Spec: &Spec{Rules: []Rule{
		{Match{Status: []int{401, 403}, PathPrefix: "/account/"}, OK},
		{Match{Header: &HeaderMatch{Name: "location", Contains: "/Sorry"}}, Banned},
		{Match{Status: []int{200}, BodyContains: "captcha"}, Banned},
		{Match{Status: []int{200}, BodyContains: "slow down"}, RateLimited},
		{Match{Status: []int{418}, PathPrefix: "/"}, Banned},
		{Match{Status: []int{429}}, "of a later release"},
	}}}

	for _, c := range []struct {
		path     string
		response *message.Head
		body     string
		want     Classification
		reads    int
	}{
		{"/account/1", head(403, "cf-mitigated: challenge"), "", Classification{OK, "rules[0]"}, 0},
		{"http://shop.example/account/1", head(403), "", Classification{OK, "rules[0]"}, 0},
		{"http://shop.example?next=/account/", head(403), "", Classification{Banned, "status 403"}, 0},
		{"/go?to=http://shop.example/account/", head(403), "captcha", Classification{Banned, "status 403"}, 0},
		{"http://shop.example", head(418), "", Classification{Banned, "rules[4]"}, 0},
		{"*", head(418), "", Classification{OK, ""}, 0},
		{"/", head(302, "Location: /", "Location: /sorry/index"), "", Classification{Banned, "rules[1]"}, 0},
		{"/", head(302, "Location: /"), "", Classification{OK, ""}, 0},
		{"/", head(200), "slow down or get a captcha", Classification{Banned, "rules[2]"}, 1},
		{"/", head(200), "slow down", Classification{RateLimited, "rules[3]"}, 1},
		{"/", head(200), "CAPTCHA", Classification{OK, ""}, 1},
		{"/", head(200), "", Classification{OK, ""}, 1},
		{"/", head(429), "", Classification{RateLimited, "status 429"}, 0},
	} {
		reads := 0
		got := s.Classify(c.path, c.response, func() []byte {
			reads++
			return []byte(c.body)
		})
		if got != c.want || reads != c.reads {
			t.Errorf("%+v: got %v after %d reads", c, got, reads)
		}
	}
}

func TestFromCache(t *testing.T) {
	for field, want := range map[string]bool{
		"Age: 10":                             true,
		"CF-Cache-Status: HIT":                true,
		"X-Cache: MISS, HIT":                  true,
		"X-Cache: TCP_MEM_HIT from a23":       true,
		"X-Cache: RefreshHit from cloudfront": true,
		"Cache-Status: Edge; hit; ttl=30":     true,
		"Age: 0":                              false,
		"Age: old":                            false,
		"X-Cache: MISS from white.example":    false,
		"X-Cache-Hits: 0":                     false,
		"Cache-Control: hit":                  false,
		"X-Song: hit":                         false,
	} {
		if got := FromCache(head(200, field)); got != want {
			t.Errorf("%q: got %t", field, got)
		}
	}
}

func TestSummarize_NamesTheOutcome(t *testing.T) {
	const html = "Content-Type: text/html"
	loadsScript := `<script src="/_Incapsula_Resource"></script><iframe></iframe>` + strings.Repeat("text ", 1000)
	for _, c := range []struct {
		response *message.Head
		body     string
		want     Sign
	}{
		{head(404), "", Sign{}},
		{head(501), "", Sign{}},
		{head(503), "", Sign{Outcome: Failed, Name: "503"}},
		{head(522), "", Sign{Outcome: Failed, Name: "522"}},
		{head(403), "", Sign{Outcome: Refused, Name: "403"}},
		{
			head(403, "Crawler-Error: StrongAuthRequired"), "",
			Sign{Outcome: Unwelcome, Name: "crawler-error", Final: true},
		},
		{
			head(200, html), "<title>CrowdSec Captcha</title>",
			Sign{Outcome: Refused, Name: "CrowdSec", Final: true, NeedsGET: true},
		},
		{
			head(200, html), `<iframe src="/_Incapsula_Resource?x">`,
			Sign{Outcome: Refused, Name: "Imperva", Final: true, NeedsGET: true},
		},
		{head(200, html), loadsScript, Sign{}},
		{
			head(200, html), `<script id="anubis_challenge">`,
			Sign{Outcome: Unwelcome, Name: "Anubis", Final: true, NeedsGET: true},
		},
		{head(200, "Content-Type: text/plain"), "<title>CrowdSec Captcha</title>", Sign{}},
	} {
		response := &message.Response{Head: *c.response, Body: &message.Buffer{Content: []byte(c.body)}}
		if got := (Site{}).Summarize("/", response, time.Time{}).Sign; got != c.want {
			t.Errorf("%d %v %.40q: got %+v, want %+v", c.response.Status, c.response.Fields, c.body, got, c.want)
		}
	}
}
