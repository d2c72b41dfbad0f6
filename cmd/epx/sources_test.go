//go:build linux

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// installation is epx up or epx serve, with a list that is refreshed and one file of objects.
type installation struct {
	*user
	vendor *listVendor
	// apply makes a text the content of the file. restart kills every process, and starts again.
	apply   func(objects string)
	restart func()
}

const (
	allowLoopback = "--allow-destinations=127.0.0.0/8"
	// crawlPause keeps the crawlers from taking all of the CPU.
	crawlPause = 20 * time.Millisecond
)

func newInstallation(t *testing.T) (_ *installation, listFlags []string) {
	in := &installation{
		user: newUser(t), vendor: newListVendor(t, "127.0.74.1", "127.0.74.2", "127.0.74.3", "127.0.74.4"),
	}
	in.origin = startSite(t)
	in.env = append(in.env, "EGRESS_LIST_URL="+in.vendor.url)
	return in, []string{"--refresh=1s", "--probe-url=" + in.origin, "--probe-interval=10s", "--price-per-gb=4"}
}

func (u *user) write(name, content string) (path string) {
	path = filepath.Join(u.home, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		u.t.Fatal(err)
	}
	return path
}

func installWithUp(t *testing.T) *installation {
	in, listFlags := newInstallation(t)
	up := func() {
		origin := in.origin
		in.up("--gateway-arg=" + allowLoopback)
		in.origin = origin
	}
	up()
	in.epx(append([]string{"import", "--source=list"}, listFlags...)...)
	in.apply = func(objects string) { in.epx("apply", "-f", in.write("crawl.yaml", objects)) }
	in.restart = func() {
		in.killAll()
		up()
	}
	return in
}

func installWithServe(t *testing.T) *installation {
	in, listFlags := newInstallation(t)
	in.apply = func(objects string) { in.write("crawl.yaml", objects) }

	// The crawl of the first step needs retries for the requests that are under way when the vendor
	// stops its old proxies.
	in.apply(strings.Replace(siteWithRule("417"), "maxTries: 1", "maxTries: 4", 1))
	flags := append([]string{"--proxies=env", "-f", "crawl.yaml", allowLoopback}, listFlags...)
	in.serve(flags...)
	in.restart = func() {
		in.killAll()
		in.serve(flags...)
	}
	return in
}

// serve starts epx serve, and returns the path of its output once other commands find it.
func (u *user) serve(flags ...string) (output string) {
	u.t.Helper()
	log, err := os.Create(filepath.Join(u.home, "serve.log"))
	if err != nil {
		u.t.Fatal(err)
	}
	defer log.Close()

	cmd := u.command(append(append([]string{"serve", "--data-dir", u.dir}, u.listen...), flags...)...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		u.t.Fatal(err)
	}

	go cmd.Wait()
	u.awaitFile(log.Name(), "epx is ready.")
	return log.Name()
}

func (u *user) awaitFile(path, text string) {
	u.t.Helper()
	eventually.Succeeds(u.t, text, func() error {
		if content, _ := os.ReadFile(path); !strings.Contains(string(content), text) {
			return fmt.Errorf("%s has %q", path, content)
		}
		return nil
	})
}

// awaitText repeats a command until its output has that text, or until it no longer has it.
func (u *user) awaitText(wanted bool, text string, args ...string) {
	u.t.Helper()
	eventually.Succeeds(u.t, fmt.Sprintf("%q in the output of %q being %t", text, args, wanted), func() error {
		if r := u.run("", args...); r.code != 0 || strings.Contains(r.stdout+r.stderr, text) != wanted {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

func siteWithRule(status string) string {
	return "apiVersion: crawl.example.com/v1alpha1\nkind: Site\nmetadata: {name: shop}\nspec:\n  hosts: [127.0.0.2]\n  maxTries: 1\n" +
		"  rules: [{result: rate_limited, match: {status: [" + status + "]}}]\n"
}

func budgetOf(limit string) string {
	return "---\napiVersion: crawl.example.com/v1alpha1\nkind: Budget\nmetadata: {name: traffic}\nspec: {period: Month, principals: [team], maxBytes: " +
		limit + "}\n"
}

// fetch returns the response to an inspected or plain request for a path of the site, with its body.
func (in *installation) fetch(proxyURL, path string) (*http.Response, string) {
	via, _ := url.Parse(proxyURL)
	res, err := (&http.Client{
		Transport: &http.Transport{Proxy: http.ProxyURL(via), DisableKeepAlives: true},
	}).Get(in.origin + path)
	if err != nil {
		return &http.Response{Status: err.Error()}, ""
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return res, string(body)
}

func (in *installation) awaitStatus(status int, proxyURL string) {
	in.t.Helper()
	eventually.Succeeds(in.t, fmt.Sprint("a request getting ", status), func() error {
		if res, body := in.fetch(proxyURL, "/"); res.StatusCode != status {
			return fmt.Errorf("it got %s: %s", res.Status, body)
		}
		return nil
	})
}

// TestBothSources runs the same steps against objects from a cluster and from files. Each step
// builds on the one before.
func TestBothSources(t *testing.T) {
	t.Parallel()
	for source, install := range map[string]func(*testing.T) *installation{
		"up": installWithUp, "serve": installWithServe,
	} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			in := install(t)
			in.ready(4)
			for _, step := range []func(*installation){
				crawlOutlastsTheVendorsChanges, aSiteClassifiesResponses,
				aBudgetKeepsItsSpendingThroughAnEdit, stateOutlastsAKill, secretsStayHidden,
			} {
				if step(in); t.Failed() {
					return
				}
			}
		})
	}
}

func crawlOutlastsTheVendorsChanges(in *installation) {
	gateway := in.epx("url", "--inspect")
	var crawlers sync.WaitGroup
	var pages atomic.Int64
	var done atomic.Bool
	defer crawlers.Wait()
	defer done.Store(true)

	for range 3 {
		crawlers.Go(func() {
			for !done.Load() {
				if res, body := in.fetch(gateway, "/"); res.StatusCode != http.StatusOK {
					in.t.Errorf("a page was lost: %s %s", res.Status, body)
					return
				}
				pages.Add(1)
				eventually.Within(crawlPause).Holds(done.Load)
			}
		})
	}

	goesOn := func(what string) {
		before := pages.Load()
		eventually.True(in.t, "the crawl going on after "+what, func() bool {
			return pages.Load() > before+10 || in.t.Failed()
		})
	}
	goesOn("its start")

	for what, fault := range map[string]http.HandlerFunc{
		"429 Too Many Requests": func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusTooManyRequests)
		},
		"HTML": func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, "<html>No such list: ", r.URL)
		},
	} {
		in.vendor.change(func() { in.vendor.fault = fault })
		in.awaitText(true, what, "status")
		in.expect(0, "the list has not been refreshed since", "status")
		goesOn(what)
	}

	in.vendor.change(func() { in.vendor.fault = nil })
	in.awaitText(false, "has not been refreshed", "status")
	in.vendor.change(func() { in.vendor.password = "second-password" })
	goesOn("a new password")
	in.vendor.renew("127.0.74.5", "127.0.74.6", "127.0.74.7")
	goesOn("a new list")
	in.ready(3)
}

func aSiteClassifiesResponses(in *installation) {
	in.apply(siteWithRule("418"))
	in.awaitText(true, "InUse", "get", "sites")
	pinned := in.epx("url", "--inspect", "--session=teapot")
	eventually.True(in.t, "the rule being applied", func() bool {
		res, _ := in.fetch(pinned, "/teapot")
		return res.Header.Get("X-Egress-Result") == "rate_limited"
	})
}

func aBudgetKeepsItsSpendingThroughAnEdit(in *installation) {
	in.epx("create", "token", "team")
	in.apply(siteWithRule("418") + budgetOf("1k"))
	team := in.epx("url", "--as=team")
	in.awaitStatus(http.StatusServiceUnavailable, team)
	in.awaitText(true, "budget traffic: all of 1k is spent", "status")
	in.apply(siteWithRule("418") + budgetOf("900"))
	in.awaitText(true, "all of 900 is spent", "get", "budgets")
	in.mustExit(in.epx("url"))
}

func stateOutlastsAKill(in *installation) {
	session, team, ca := in.epx("url", "--session=cart"), in.epx("url", "--as=team"), in.epx("ca")
	exit := in.mustExit(session)
	banned := in.ready(3)[0].Name
	in.epx("ban", banned, "--target=other.example")

	// Spending is saved every two seconds, and an orderly stop would save it too.
	usage := filepath.Join(in.dir, "leases.db.usage")
	for range 2 {
		before, _ := os.ReadFile(usage)
		eventually.True(in.t, "the usage being saved", func() bool {
			in.mustExit(session)
			now, _ := os.ReadFile(usage)
			return string(now) != string(before)
		})
	}

	in.restart()
	in.ready(3)
	if got := in.mustExit(session); got != exit || in.epx("ca") != ca {
		in.t.Errorf("the session has moved from %s to %s, or the CA has changed", exit, got)
	}

	in.expect(0, banned, "get", "cooldowns")
	in.expect(0, "all of 900 is spent", "get", "budgets")
	in.awaitStatus(http.StatusServiceUnavailable, team)
	in.vendor.renew("127.0.74.8")
	in.ready(1)
}

func secretsStayHidden(in *installation) {
	logs, _ := filepath.Glob(filepath.Join(in.dir, "logs", "*"))
	shown := in.epx("status") + in.epx("get", "proxies", "-o", "json")
	for _, path := range append(logs, filepath.Join(in.home, "serve.log")) {
		content, _ := os.ReadFile(path)
		shown += string(content)
	}

	if strings.Contains(shown, listToken) || strings.Contains(shown, "second-password") {
		in.t.Error("a log or a command shows the list's token or the proxies' password")
	}
}
