package console

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// actions has a valid form for each action.
func actions() map[string]string {
	return map[string]string{
		"/pools/crawl/shop/scale": "replicas=5", "/proxies/crawl/a/cordon": "",
		"/proxies/crawl/a/uncordon": "", "/proxies/crawl/a/rotate": "",
		"/proxies/crawl/a/clear": "target=shop.example", "/connect/password": "",
	}
}

// unchanged fails if any action has had an effect on what populate made.
func (x *rig) unchanged() {
	x.Helper()
	for name, object := range map[string]kube.Object{"a": &v1alpha1.Proxy{}, "shop": &v1alpha1.ProxyPool{}} {
		if x.must(x.kube.Get(x.Context(), kube.ObjectKey{Namespace: "crawl", Name: name},
			object)); object.GetResourceVersion() != "1" {
			x.Errorf("%s was changed", name)
		}
	}

	if cooldowns, err := collect(x.api.Cooldowns(x.Context(), client.CooldownOptions{}), nil); len(cooldowns) != 1 {
		x.Errorf("the cooldowns are %v, %v", cooldowns, err)
	}
}

func TestLink_WorksOnce(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	earlier := Link("", []byte("key-SENTINEL"))
	x.serve(nil)

	link := Link("", x.console.o.Key)
	for _, path := range append(pages(), "/login", "/login?code=x.y", earlier,
		Link("", []byte("another key")), link+"x") {
		if page := x.want(http.StatusUnauthorized, "GET "+path, ""); strings.Contains(page, x.console.home) {
			t.Errorf("%s shows the secret path to a stranger", path)
		}
	}

	for path, form := range actions() {
		x.act(http.StatusUnauthorized, path, form)
	}
	x.unchanged()
	resp, _ := x.send("GET "+link, "")
	if cookies := resp.Request.Response.Cookies(); resp.StatusCode != http.StatusOK ||
		!cookies[0].HttpOnly || cookies[0].SameSite != http.SameSiteLaxMode {
		t.Errorf("the link led to %d with %v", resp.StatusCode, cookies)
	}

	x.browser.Jar = nil
	if resp, _ := x.send("GET "+link, ""); resp.StatusCode != http.StatusUnauthorized || resp.Request.Response != nil {
		t.Error("the link worked twice")
	}

	old := links{key: []byte("key"), used: map[string]bool{}}
	if old.redeem(code(old.key, time.Now().Add(-linkLifetime-time.Second))) ||
		!old.redeem(code(old.key, time.Now().Add(-linkLifetime/2))) {
		t.Error("links do not expire after their lifetime")
	}
}

func TestGuard_RejectsForeignHostsAndOrigins(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	x.open(nil)

	for _, host := range []string{
		"evil.example", "localhost.evil.example:80", "127.0.0.1.evil.example", "192.0.2.1:80",
	} {
		for _, path := range []string{"/", "/static/live.js", Link("", x.console.o.Key)} {
			x.want(http.StatusMisdirectedRequest, "GET "+path, "", "Host", host)
		}
	}

	for _, host := range []string{"localhost:1", "[::1]:2"} {
		x.want(http.StatusOK, "GET /static/live.js", "", "Host", host)
	}
	for _, origin := range []string{"http://evil.example", "null", "http://127.0.0.1:1", x.url + ".evil.example"} {
		x.want(http.StatusForbidden, "GET /", "", "Origin", origin)
		for path, form := range actions() {
			x.want(http.StatusForbidden, "POST "+path, form, "Origin", origin, "X-CSRF-Token", x.console.csrf)
		}
	}

	x.unchanged()
	x.want(http.StatusOK, "POST /proxies/crawl/a/cordon", "", "Origin", x.url, "X-CSRF-Token", x.console.csrf)
}

func TestActions_NeedTheCSRFToken(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	x.open(nil)

	for path, form := range actions() {
		x.want(http.StatusForbidden, "POST "+path, form)
		x.want(http.StatusForbidden, "POST "+path, form, "X-CSRF-Token", "guess")
		x.want(http.StatusMethodNotAllowed, "GET "+path+"?"+form, "", "X-CSRF-Token", x.console.csrf)
	}
	x.unchanged()
}

func TestReadOnly_RemovesEveryAction(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	x.open(func(o *Options) { o.ReadOnly = true })

	for _, path := range pages() {
		if page := x.shows(path, "read-only"); strings.Contains(page, `method="post"`) ||
			strings.Contains(page, "Show password") {
			t.Errorf("%s offers an action", path)
		}
	}

	for path, form := range actions() {
		x.act(http.StatusForbidden, path, form)
	}
	x.unchanged()
}

func TestPages_KeepForeignTextAsText(t *testing.T) {
	t.Parallel()
	const hostile = `"'><x-injected/onx=alert(1)>`
	x := newRig(t)
	x.populate(hostile)
	x.open(nil)

	query := url.Values{}
	for _, name := range []string{
		"q", "state", "sort", "page", "window", "pool", "provider", "principal",
		"session", "url", "client", "attr.note", "result", "period", "by",
	} {
		query.Set(name, hostile)
	}

	check := func(path string, texts ...string) {
		if page := x.shows(path, texts...); strings.Contains(page, "<x-injected") || strings.Contains(page, `"'>`) {
			t.Errorf("%s contains markup from outside", path)
		}
	}
	for _, path := range pages() {
		if check(path + "?" + query.Encode()); path != "/connect" {
			check(path, hostile)
		}
	}

	check("/proxies/crawl/"+url.PathEscape(hostile), "There is no proxy "+hostile)
	check("/sites/"+url.PathEscape(hostile), hostile+" is not a host name")

	// Snippets are pasted into a shell, where escaping for HTML does not help.
	check("/connect?"+query.Encode(),
		"--proxy 'http://default: PASSWORD @gateway.test:3128' \\ 'https://example.com/' Copy",
		"The session must", "The URL must")
	resp, _ := x.send("GET /", "")
	if policy := resp.Header.Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") ||
		strings.Contains(policy, "unsafe") {
		t.Errorf("the policy is %q", policy)
	}
}

func TestPages_LinkOnlyBelowTheSecretPath(t *testing.T) {
	t.Parallel()
	reference := regexp.MustCompile(`(?:href|action)="(/[^"]*)`)
	empty, full := newRig(t), newRig(t)
	full.populate("text")

	for _, x := range []*rig{empty, full} {
		x.open(nil)
		for _, path := range pages() {
			for _, found := range reference.FindAllStringSubmatch(x.shows(path), -1) {
				if to := found[1]; !strings.HasPrefix(to, x.console.home+"/") && !strings.HasPrefix(to, "/static/") {
					t.Errorf("%s refers to %s", path, to)
				}
			}
		}
	}
}

func TestPages_ContainNoPassword(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	x.open(nil)
	access, err := x.api.Access(t.Context())
	x.must(err)

	paths := pages()
	for _, name := range []string{"Python", "Scrapy", "Go", "Playwright", "Puppeteer", "Crawlee"} {
		paths = append(paths, "/connect?client="+name)
	}

	for _, path := range paths {
		page := x.shows(path)
		if strings.Contains(page, "SENTINEL") || strings.Contains(page, access.Password.Reveal()) ||
			strings.Contains(page, x.console.session) {
			t.Errorf("%s contains a secret", path)
		}
		if strings.HasPrefix(path, "/connect") && strings.Count(page, "<mark>") != 1 {
			t.Errorf("%s must have one place for the password", path)
		}
	}

	if x.act(http.StatusOK, "/connect/password", "") != access.Password.Reveal() {
		t.Error("the click did not return the password")
	}
}
