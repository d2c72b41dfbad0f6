//go:build linux

package main

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// refusalsAndACrawlDelayAreShown crawls a site whose robots.txt allows one page a day.
func refusalsAndACrawlDelayAreShown(u *user) {
	const host = "127.0.82.64"
	get := u.crawlerOf(host, "", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/robots.txt" {
			fmt.Fprint(w, "User-agent: ExampleBot\nDisallow: /private/\nCrawl-delay: 86400\n")
		}
	})
	u.epx("create", "site", "polite", "--host", host, "--robots", "examplebot", "--refuse", "image")
	eventually.True(u.t, "the gateway knowing the Site", func() bool {
		return get("/logo.png") == http.StatusForbidden
	})
	if got := fmt.Sprint(get("/private/1"), get("/1"), get("/2")); got != "403 200 503" {
		u.t.Fatalf("a disallowed page and two others got %s", got)
	}

	u.awaitOutput([]string{"top", "--site", host}, "2 requests were refused",
		"paced at the Crawl-delay of 24h in its robots.txt")
	u.awaitOutput([]string{"status"}, "CRAWL-DELAY", "   24h", " refused, ")
	u.expect(0, "REFUSED", "usage")
	u.expect(0, "the site polite no longer governs "+host+", which loses its robots and refuse",
		"create", "site", "first", "--host", host)
	u.epx("delete", "site", "first")
	eventually.Succeeds(u.t, "the usage having two refusals, and only the request without a turn as a failure", func() error {
		var bill struct {
			Rows []struct {
				Name              string
				Refused, Failures int
			}
		}
		u.decode(&bill, "usage")
		return hasAll(fmt.Sprint(bill), []string{"{" + host + " 2 1}"})
	})
}

func siteLifecycle(u *user) {
	u.epx("create", "site", "books.example", "--forbidden-path", "/account/",
		"--banned-text", `id="captcha", a`, "--banned-header", "Location: /verify",
		"--rate-limited-status", "420,503", "--cooldown", "30m", "--max-tries", "2",
		"--control-path", "/", "--rate", "20/s", "--rate-per-exit", "7/2s",
		"--max-tier", "0", "--repeat-posts", "/graphql", "--repeat-posts", "/s?a,b",
		"--mirror", "--refuse", "image, Font", "--robots", "examplebot")
	var sites []struct{ Spec any }
	u.decode(&sites, "get", "sites", "books.example")
	const want = "[{map[controlPath:/ cooldown:30m0s hosts:[books.example] maxTier:0 maxTries:2 mirror:true rateLimit:map[perExit:7/2s total:20/s] " +
		"refuse:[image font] repeatablePosts:[/graphql /s?a,b] robots:map[userAgent:examplebot] rules:[" +
		`map[match:map[pathPrefix:/account/ status:[403]] result:ok] map[match:map[bodyContains:id="captcha", a] result:banned] ` +
		"map[match:map[header:map[contains:/verify name:Location]] result:banned] map[match:map[status:[420 503]] result:rate_limited]]]}]"
	if got := fmt.Sprint(sites); got != want {
		u.t.Errorf("got  %s\nwant %s", got, want)
	}
	u.expect(0, "MAX-TIER", "get", "sites", "books.example")
	u.expect(0, "InUse,Mirror", "get", "sites", "books.example")
	u.expect(0, "image,font   examplebot", "get", "sites", "books.example")
	u.expect(2, "each kind must be image", "create", "site", "bad.example", "--refuse", "images")
	u.expect(2, "without a version", "create", "site", "bad.example", "--robots", "examplebot/1.0")
	u.expect(0, `"/graphql*" is a plain prefix`, "create", "site", "a.example",
		"--repeat-posts", "/graphql*", "--dry-run")
	u.expect(0, "so no POST is repeated", "create", "site", "a.example",
		"--passthrough", "--repeat-posts", "/graphql", "--dry-run")
	u.expect(0, "so nothing is refused", "create", "site", "a.example",
		"--passthrough", "--refuse", "image", "--dry-run")
	u.expect(0, "so only the Crawl-delay", "create", "site", "a.example",
		"--passthrough", "--robots", "examplebot", "--dry-run")
	u.expect(2, "--mirror cannot be combined with --passthrough", "create", "site",
		"bad.example", "--mirror", "--passthrough")
	u.expect(1, "already exists", "create", "site", "books.example")
	u.expect(0, "Warning: the site books.example governs books.example", "create",
		"site", "later", "--host", "https://Books.example/a,bücher.example")
	u.expect(0, "PartlyShadowed   books.example=books.example", "get", "site", "later")

	changed := u.epx("create", "site", "later", "--host", "bücher.example", "--passthrough", "--dry-run")
	if r := u.run(changed, "apply", "-f", "-"); r.code != 0 {
		u.t.Errorf("applying %s: %+v", changed, r)
	}
	if got := u.epx("get", "sites", "later"); !strings.Contains(got, " xn--bcher-kva.example ") ||
		!strings.Contains(got, "Passthrough") {
		u.t.Errorf("after the change: %s", got)
	}
	u.expect(2, "--host is required", "create", "site", "bad")
	u.expect(2, "--host must be", "create", "site", "bad", "--host", "*.books.example")
	u.expect(2, "--banned-status", "create", "site", "bad.example", "--banned-status", "4xx")
	u.expect(2, `"--rate" flag: must be a rate above zero`, "create", "site", "bad.example", "--rate", "0/s")
	u.expect(0, "does not apply to * or a public suffix", "create", "site",
		"suffix", "--host", "co.uk", "--insecure-skip-verify")
	u.expect(0, "InUse,HostTooBroad", "get", "sites", "suffix")
	u.epx("delete", "site", "suffix")
	u.expect(2, "spec.controlPath", "create", "site", "bad.example", "--control-path", "index.html")
	u.expect(4, "there is no site bad.example", "delete", "site", "later", "bad.example")
	u.expect(0, "Deleted the site later.", "delete", "site", "books.example", "later")
	u.expect(4, "there is no site", "get", "sites", "later")
}
