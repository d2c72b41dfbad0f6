//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/compare"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// blocker is an HTTPS site whose behaviour a test changes.
type blocker struct {
	*demosite.HTTPS
	respond  atomic.Pointer[func(*http.Request) (status int, body string)]
	requests atomic.Int32
}

func (b *blocker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.requests.Add(1)
	status, body := (*b.respond.Load())(r)
	w.WriteHeader(status)
	io.WriteString(w, body)
}

// gives makes the site respond with status and body to the requests that blocks selects, and with a
// page to the others.
func (b *blocker) gives(status int, body string, blocks func(*http.Request) bool) {
	respond := func(r *http.Request) (int, string) {
		if blocks(r) {
			return status, body
		}
		return http.StatusOK, "a page"
	}
	b.respond.Store(&respond)
}

func exitOf(r *http.Request) string { return netip.MustParseAddrPort(r.RemoteAddr).Addr().String() }

func everyRequest(*http.Request) bool { return true }

func (u *user) compare(args ...string) (report compare.Report, r result) {
	u.t.Helper()
	r = u.run("", append([]string{"doctor", "--compare", "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(r.stdout), &report); err != nil ||
		(r.code == 0) != (report.Finding == compare.Works) {
		u.t.Fatalf("%v: %+v", err, r)
	}
	return report, r
}

// finds waits for a finding, because the gateway learns of a change a moment after the API.
func (u *user) finds(want compare.Finding, text string, args ...string) {
	u.t.Helper()
	eventually.Succeeds(u.t, "the finding "+string(want), func() error {
		report, _ := u.compare(args...)
		if report.Finding != want ||
			!strings.Contains(fmt.Sprint(report.Message, report.Rules, report.Notes, report.Next), text) {
			return fmt.Errorf("want %q in %+v", text, report)
		}
		return nil
	})
}

// withAccess returns a user who has only the API, which changes a field of /v1/access and does not
// list Sites.
func (u *user) withAccess(field, value string) *user {
	var env map[string]string
	u.decode(&env, "env")
	api, _ := url.Parse(env["EGRESS_API"])
	relay := &httputil.ReverseProxy{}
	relay.ModifyResponse = func(res *http.Response) error {
		if res.Request.URL.Path != "/v1/access" {
			return nil
		}

		var access map[string]any
		err := json.NewDecoder(res.Body).Decode(&access)
		res.Body.Close()
		access[field] = value
		body, _ := json.Marshal(access)
		res.Body = io.NopCloser(bytes.NewReader(body))
		res.Header.Del("Content-Length")
		return err
	}

	relay.Rewrite = func(r *httputil.ProxyRequest) {
		r.SetURL(api)
		r.Out.URL.Path = strings.Replace(r.Out.URL.Path, "/v1/sites", "/v1/unknown", 1)
	}

	server := httptest.NewServer(relay)
	u.t.Cleanup(server.Close)
	return u.in(u.t, "EGRESS_API="+server.URL, "DISCOVERY_TOKEN="+env["DISCOVERY_TOKEN"])
}

// TestCompare changes one site step by step, so each finding also shows that the earlier
// comparisons have taught the gateway nothing.
func TestCompare(t *testing.T) {
	t.Parallel()
	const host = "127.0.82.20"
	site := &blocker{}
	var err error
	if site.HTTPS, err = demosite.ServeHTTPS(t.Context(), netip.MustParseAddr(host), site); err != nil {
		t.Fatal(err)
	}
	defer site.Close()
	certificate := filepath.Join(t.TempDir(), "site.crt")
	if err := os.WriteFile(certificate, site.Certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	u := startDemo(t, "--gateway-arg=--site-ca-file="+certificate).in(t, "SSL_CERT_FILE="+certificate)
	u.epx("create", "pool", "own", "--replicas", "3", "--rotate-after-bans", "1")
	members := u.ready(3)
	u.seesExits(members)
	vendor, customer, create := u.withVendor("acme")
	customer.epx(append(create, "--preset", "oxylabs", "--price-per-gb", "4", "--probe-url", u.origin+"/healthy")...)
	page := site.URL + "/item/7?key=secret"
	fromPool := func(r *http.Request) bool {
		return slices.ContainsFunc(members, func(p proxy) bool { return p.ExitAddress == exitOf(r) })
	}

	site.gives(http.StatusForbidden, "", func(r *http.Request) bool { return r.UserAgent() != "crawler" })
	u.finds(compare.Works, "through the pool own and the proxy acme", "-H", "User-Agent: crawler", page)

	site.requests.Store(0)
	report, r := u.compare(page)
	if got := site.requests.Load(); report.Finding != compare.BlocksEveryone || got != 3*(3+5) {
		t.Errorf("%d requests have led to %+v", got, report)
	}
	if !strings.Contains(r.stderr, "up to 15 requests through proxy/acme") ||
		strings.Contains(r.stdout+r.stderr, "secret") {
		t.Errorf("the output lacks the notice of the price, or has the query: %+v", r)
	}

	site.gives(http.StatusForbidden, "", func(r *http.Request) bool { return exitOf(r) == members[0].ExitAddress })
	u.finds(compare.BlocksSomeExits, "[status 403]", page)
	site.gives(http.StatusForbidden, "", func(r *http.Request) bool { return r.URL.Path != "/" })
	u.finds(compare.ForbidsURL, "--forbidden-path /item/7", page)
	site.gives(http.StatusTooManyRequests, "", everyRequest)
	u.finds(compare.RateLimited, "[status 429]", page)
	site.gives(http.StatusForbidden, "", func(r *http.Request) bool { return r.ProtoMajor == 1 })
	u.finds(compare.BlocksHandshake, "--mirror", page)
	site.gives(http.StatusHTTPVersionNotSupported, "", func(r *http.Request) bool { return r.ProtoMajor == 1 })
	u.expect(1, "CONTROL   MIRRORED", "doctor", "--compare", page)
	u.finds(compare.BlocksHandshake, "speaks only HTTP/2", page)
	curl := []string{
		"--pool", "own", "--", "curl", "-sS", "--noproxy", "", "-w",
		" %{http_code} %{http_version} %header{x-egress-tries}", page,
	}
	u.expect(0, "a page 200 2 1", append([]string{"run", "--mirror"}, curl...)...)
	u.expect(0, ",mirror:", "url", "--mirror", "--inspect")
	site.gives(http.StatusForbidden, "", fromPool)
	u.finds(compare.BlocksGroup, "blocks the pool own, but not the proxy acme", page)
	u.finds(compare.BlocksGroup, "were not tried", "--pool", "own", page)
	u.finds(compare.Works, "through the proxy acme,", "--attr", "source=acme", "--attr", "country=de", page)
	if !slices.ContainsFunc(vendor.Usernames(), func(name string) bool { return strings.Contains(name, "-cc-DE") }) {
		t.Error("the selector has not reached the vendor")
	}
	u.withAccess("caCertificate", "").finds(compare.BlocksGroup,
		"Nothing was inspected, because the operator has no CA", page)

	u.epx("create", "site", "shop", "--host", host, "--banned-text", "captcha",
		"--control-path", "/start", "--max-tier", "0")
	site.gives(http.StatusOK, "a captcha", fromPool)
	u.finds(compare.BlocksGroup, "higher tier than the maxTier", page)
	site.gives(http.StatusOK, "a captcha", func(r *http.Request) bool { return r.URL.Path != "/start" })
	u.finds(compare.ForbidsURL, "rules[0] of the Site shop", page)
	// Without the Site, epx must not take the uninspected captcha for a page.
	u.withAccess("note", "").finds(compare.BlocksGroup, "cannot read the Sites", page)
	u.epx("delete", "site", "shop")

	u.epx("create", "budget", "acme", "--attr", "source=acme", "--limit", "1k/day")
	site.gives(http.StatusForbidden, "", fromPool)
	u.finds(compare.BlocksGroup, "epx get budgets", page)
	u.expect(1, "403:banned", "doctor", "--compare", page)

	var status struct{ BlockedGroups, PacedSites []any }
	u.decode(&status, "status")
	if now := u.ready(3, "--pool", "own"); !slices.Equal(now, members) ||
		len(status.BlockedGroups)+len(status.PacedSites) > 0 {
		t.Errorf("the pool had %v and has %v, and the status is %+v", members, now, status)
	}
	if cooldowns := u.epx("get", "cooldowns", "-o", "json"); cooldowns != "[]" {
		t.Errorf("there are cooldowns: %s", cooldowns)
	}

	u.expect(2, "--compare needs a URL", "doctor", "--compare")
	u.expect(2, "need --compare", "doctor", "-H", "A: b", page)
	u.expect(2, "--header must have the form", "doctor", "--compare", "-H", "A b", page)
}
