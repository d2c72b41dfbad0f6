//go:build linux

package main

import (
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// startHTTPS serves a site that the user's gateway trusts, and returns its URL.
func (u *listUser) startHTTPS(handler http.HandlerFunc) string {
	site, err := demosite.ServeHTTPS(u.t.Context(), netip.MustParseAddr("127.0.0.2"), handler)
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(site.Close)
	u.flags = append(u.flags, "--site-ca-file", u.write("site.crt", string(site.Certificate)))
	return site.URL
}

func TestRun_SaysWhatTheCrawlWaitsFor(t *testing.T) {
	u := newListUser(t)
	var open atomic.Bool
	site := u.startHTTPS(func(w http.ResponseWriter, _ *http.Request) {
		if !open.Load() {
			w.Header().Set("Retry-After", "15")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	term := u.crawl("--inspect", "curl", "-fsS", site)
	term.prints("epx: 1 of 1 proxy is healthy\r\n", "s: 127.0.0.2 ", "(429)",
		"epx: no page for 10s: ", "1 request waits for a cooldown to end")
	open.Store(true)
	term.endsWith("exit status 0")
	if output := term.prints("epx: 1 page, 0 blocked", "epx: 127.0.0.2"); strings.Contains(output, "stands still") {
		t.Errorf("the summary follows the last page:\n%s", output)
	}
}

func TestRun_CtrlCEndsTheWaitOfQueuedRequests(t *testing.T) {
	t.Parallel()
	const pacedSite = "{apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: shop}, spec: {hosts: [127.0.0.2], rateLimit: {total: 15/h}}}"
	for name, c := range map[string]struct {
		status     int
		retryAfter string
		flag       string
	}{
		"a ban":          {status: http.StatusForbidden, flag: "--inspect"},
		"a stated pause": {status: http.StatusTooManyRequests, retryAfter: "240", flag: "--inspect"},
		"a capped proxy": {status: http.StatusForbidden, flag: "--max-concurrent-leases=1"},
		"a stated rate":  {status: http.StatusOK, flag: "--filename=paced.yaml"},
	} {
		t.Run(name, func(t *testing.T) {
			u := newListUser(t)
			u.write("paced.yaml", pacedSite)
			var served atomic.Int32
			site := u.startHTTPS(func(w http.ResponseWriter, _ *http.Request) {
				if served.Add(1) > 3 {
					w.Header().Set("Retry-After", c.retryAfter)
					w.WriteHeader(c.status)
				}
			})

			// Like a crawler, the command finishes its requests after Ctrl-C. It then uploads its
			// results to another host.
			const script = `trap '' INT; curl -s "$0/[1-8]"; curl -fsS "$1" && echo " saved"`
			store := servers.Site(t, "127.0.0.3:0", func(http.ResponseWriter, *http.Request) {})
			term := u.crawl("--inspect", "--wait=5m", c.flag, "sh", "-c", script, site, store)
			term.prints("epx: no page for 10s")
			term.press("\x03")
			term.prints(" saved", "stayed queued after the signal")
			term.endsWith("exit status 0")
		})
	}
}

func TestRun_NamesAMistakeWhileTheCommandRuns(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]struct{ flag, options string }{
		"HTTPS without --inspect":          {"--quiet", "--cacert site.crt"},
		"sends no proxy password":          {"--inspect", `-x "${EGRESS_GATEWAY##*@}"`},
		"reject the gateway's certificate": {"--inspect", "--cacert site.crt"},
	} {
		t.Run(want, func(t *testing.T) {
			u := newListUser(t)
			site := u.startHTTPS(http.NotFound)
			term := u.inShell(`"$@"; echo finished`, "run", c.flag, "sh", "-c",
				"curl -s "+c.options+` "$0"; read -r _`, site)
			term.prints(want)
			term.press("\n")
			if output := term.prints("finished"); strings.Count(output, want) != 1 ||
				strings.Contains(output, unusedGateway) {
				t.Errorf("want the mistake once, and nothing about direct requests:\n%s", output)
			}
			term.endsWith("exit status 0")
		})
	}
}

func TestRunForward_WaitsForAHostThatRestarts(t *testing.T) {
	u := newListUser(t)
	u.serve(u.flags...)

	// Only a timeout of curl is repeated, so a slow machine does not fail the test, and an error of
	// the port does.
	const script = `echo ready; read -r _; while curl -fsS -m 2 "$0"; [ $? = 28 ]; do :; done`
	term := u.inTerminal(80, 24, "run", "--forward", "sh", "-c", script, u.origin)
	term.prints("ready")
	u.epx("down")
	term.press("\n")
	term.prints("timed out")
	u.serve(u.flags...)
	term.prints("127.0.79.41")
	term.endsWith("exit status 0")
}
