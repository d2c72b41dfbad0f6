//go:build unix

package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// runCase is a crawl, and what epx must make of it with either kind of gateway.
type runCase struct {
	script, flags string
	// plan selects the proxy, and is free if it is empty.
	plan string
	code int
	// counts is a pattern for the pages, the losses and the losses that are listed apart. says is
	// one for the notes.
	counts, says string
}

func (c runCase) check(t *testing.T, r *runRig, gateway ...string) {
	j := r.run(t, c.script,
		slices.Concat(strings.Fields(c.flags), []string{"--attr", "plan=" + cmp.Or(c.plan, "free")}, gateway)...)
	counts := fmt.Sprint(j.Counts.Pages, j.Lost.Count, j.Lost.Other.Count)
	if j.ExitCode != c.code || !regexp.MustCompile("^"+c.counts+"$").MatchString(counts) ||
		!regexp.MustCompile(c.says).MatchString(j.notes) || j.Incomplete {
		t.Errorf("want the exit code %d, the counts %s and a note with %q; got %d, %s and %v",
			c.code, c.counts, c.says, j.ExitCode, counts, j)
	}
}

// numberOf returns the number with which the path ends, or 0.
func numberOf(r *http.Request) int {
	n, _ := strconv.Atoi(r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:])
	return n
}

// respondWithStatus takes the status from the query or from X-Status, or else responds with 200.
func respondWithStatus(w http.ResponseWriter, r *http.Request) {
	status, _ := strconv.Atoi(cmp.Or(r.URL.Query().Get("status"), r.Header.Get("X-Status")))
	w.WriteHeader(cmp.Or(status, http.StatusOK))
}

// captchaSite sends one page with the status 200 to a client that has asked for more than 40.
// User-Agent tells the clients apart.
func captchaSite() http.HandlerFunc {
	var blocked sync.Map
	return func(w http.ResponseWriter, r *http.Request) {
		if numberOf(r) > 40 {
			blocked.Store(r.UserAgent(), true)
		}
		w.Header().Set("Content-Type", "text/html")
		if _, isBlocked := blocked.Load(r.UserAgent()); isBlocked {
			io.WriteString(w,
				"<html><title>One moment</title><body><p>Please show that you are a person.</p></body></html>")
			return
		}
		fmt.Fprintf(w, "<html><title>Product %d</title><body>%s</body></html>",
			numberOf(r), strings.Repeat("<p>A fine product.</p>", 100))
	}
}

func runSites() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"shop.test": respondWithStatus, "one-try.test": respondWithStatus, "captcha.test": captchaSite(),
		"api.test": func(w http.ResponseWriter, r *http.Request) {
			if page, _ := strconv.Atoi(r.PostFormValue("page")); page%4 == 1 {
				w.WriteHeader(http.StatusInternalServerError)
			}
		},
		"app.test": respondWithStatus, "moved.test": respondWithRedirects, "looping.test": loopingSite(),
		"login.test": respondWithLogin, "events.test": respondWithEvents, "files.test": respondWithFile,
		"opaque.test": respondWithStatus, "store.test": respondWithStatus,
		"private.test": func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/robots.txt" {
				w.WriteHeader(http.StatusForbidden)
			}
		},
		"links.test": func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodHead {
				w.WriteHeader(http.StatusNotImplemented)
			}
		},
	}
}

// lateBodies sends each body after its head, as requests does. It uses that library if it is installed.
const lateBodies = `python3 -c 'import requests' 2>/dev/null &&
exec python3 -c 'import requests
with requests.Session() as s: [s.post("https://api.test/", data={"page": n}) for n in range(40)]'
for n in $(seq 0 39); do curl -s -H 'Transfer-Encoding: chunked' -d page=$n https://api.test/; done`

func runCases() map[string]runCase {
	const lost = exit.TooManyLost
	return map[string]runCase{
		"a rejected CA": {
			script: "env -u SSL_CERT_FILE -u CURL_CA_BUNDLE curl -s 'https://shop.test/[1-3]'; true",
			flags:  "--max-lost 0",
			code:   lost, counts: "0 3 0", says: "seems to reject the gateway's certificate",
		},
		"no proxy password": {
			script: `curl -s -x "${EGRESS_GATEWAY##*@}" 'https://shop.test/[1-3]'; true`, flags: "--max-lost 0",
			code: lost, counts: "0 3 0",
			says: `(?s)sends no proxy password.*the run has 3 losses \(100.0%\).*3 connections that failed at the gateway's login`,
		},
		"a wrong password over SOCKS5": {
			script: `curl -s -x "socks5h://default:wrong@${https_proxy##*@}" https://shop.test/; true`,
			flags:  "--max-lost 0",
			code:   lost, counts: "0 1 0", says: "rejects the client's proxy user name or password",
		},
		"heads that are too large": {
			script: `long=$(printf %070000d 0); for url in https://shop.test/ http://shop.test/; do
curl -s --http1.1 -H "Cookie: $long" $url; done; curl -s -p -H "Cookie: $long" http://shop.test/; true`,
			flags: "--max-lost 0",
			code:  lost, counts: "0 3 0", says: "3 connections that sent a request whose head was malformed or too large",
		},
		"a malformed head over HTTPS": {
			script: `curl -s --http1.1 -H 'Bad Name: value' https://shop.test/; true`, flags: "--max-lost 0",
			code: lost, counts: "0 1 0", says: "1 connection that sent a request whose head was malformed",
		},
		"a head that is too large over HTTP/2": {
			// curl sends no field of 64 KiB over HTTP/2, but each field also counts 32 bytes.
			script: `curl -s -w '%{stderr}%{http_code} over HTTP/%{http_version}' $(seq -f -Hx%g:1 2000) https://shop.test/`,
			flags:  "--mirror --max-lost 0",
			code:   lost, counts: "0 1 0", says: "(?s)431 over HTTP/2.*head was malformed or too large",
		},
		"a password after a 407": {
			script: "curl -s --proxy-anyauth https://shop.test/",
			flags:  "--max-lost 0 --min-pages 1", counts: "1 0 0",
		},
		"a direct connection": {
			script: "true", flags: "--max-lost 0 --min-pages 1", code: lost, counts: "0 0 0",
			says: "has got 0 pages through the gateway, and --min-pages is 1",
		},
		"an unknown captcha": {
			script: `curl -s -A "crawler $$" 'https://captcha.test/[1-300]'`, flags: "--max-lost 1%",
			code: lost, counts: "40 260 0",
			says: `(?s)warning: captcha.test probably sends a block that no rule recognizes.*260 responses of captcha.test .* \{match: \{bodyContains: '.+'\}, result: ok\}`,
		},
		"401 and 451": {
			script: "curl -s 'https://shop.test/[1-30]?status={451,200}' 'https://shop.test/[1-20]?status=401'",
			flags:  "--max-lost 1%", code: lost, counts: "30 50 0",
			says: "30 recent responses had the status 451, such as one of shop.test.* epx create site shop.test --banned-status 451",
		},
		"POSTs to one URL": {script: lateBodies, flags: "--max-lost 9", code: lost, counts: "30 10 0"},
		"block pages with a script": {
			script: `while :; do curl -s 'https://one-try.test/?status=403' --next -s -H 'Sec-Fetch-Dest: script' https://one-try.test/app.js; done`,
			flags:  "--give-up-after 1s", plan: "paid", code: exit.GaveUp, counts: `0 1 [01]`,
		},
		"nothing but 4xx": {
			script: "curl -s 'https://shop.test/{a?status=400,b?status=404,c?status=406}'",
			flags:  "--max-lost 0 --min-pages 2",
			code:   lost, counts: "1 0 0",
			says: "(?s)1 of the pages had a 4xx status.*0 pages through the gateway apart from 3 with a 4xx status, and",
		},
		"a forbidden robots.txt": {
			script: "curl -s 'https://private.test/{robots.txt,a,b}'",
			flags:  "--max-lost 0 --min-pages 2", counts: "2 0 0",
		},
		"a GET after a HEAD": {
			script: "curl -sI https://shop.test/a; curl -s https://shop.test/a; curl -sI https://shop.test/b",
			flags:  "--min-pages 2", counts: "2 0 0",
		},
		"a GET after a failed HEAD": {
			script: "curl -sI https://links.test/a; curl -s https://links.test/a",
			flags:  "--max-lost 0", counts: "1 0 0",
		},
	}
}

// withEitherGateway returns two tests for each case. The rig must serve.
func withEitherGateway(r *runRig, cases map[string]runCase) map[string]func(*testing.T) {
	tests := map[string]func(*testing.T){}
	for name, c := range cases {
		tests[name+", own gateway"] = func(t *testing.T) { c.check(t, r, r.inputs...) }
		tests[name+", epx serve"] = func(t *testing.T) { c.check(t, r) }
	}
	return tests
}

//nolint:tparallel // together runs the subtests at the same time, and the last one kills the gateway.
func TestRunUnattended_SucceedsOnlyIfItsCrawlHas(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	sites := runSites()
	// Both runs have begun before either gets a page.
	var bothBegun sync.WaitGroup
	bothBegun.Add(2)
	sites["budget.test"] = func(w http.ResponseWriter, r *http.Request) {
		if numberOf(r) == 1 {
			bothBegun.Done()
			bothBegun.Wait()
		}
	}
	r := newRunRig(t, sites)
	serve := r.serve(t)
	tests := withEitherGateway(r, runCases())
	maps.Copy(tests, withEitherGateway(r, redirectCases()))
	maps.Copy(tests, withEitherGateway(r, ruinedCases()))
	maps.Copy(tests, withEitherGateway(r, partCases()))
	maps.Copy(tests, withEitherGateway(r, serviceCases()))
	maps.Copy(tests, plainRunTests(r))
	if !tier.All() { // Each further gateway takes long to start, and only logins reach the two kinds in different ways.
		maps.DeleteFunc(tests, func(name string, _ func(*testing.T)) bool {
			return strings.HasSuffix(name, "own gateway") && !strings.HasPrefix(name, "no proxy password")
		})
	}
	tests["two runs share a Budget and have their own losses"] = func(t *testing.T) { checkTwoRuns(t, r) }
	tests["a guest's 401 can be accepted"] = func(t *testing.T) { checkAdviceFor401(t, r) }
	tests["epx url in the command belongs to the run"] = func(t *testing.T) {
		runCase{
			script: `curl -s -x "$(epx url --inspect --attr plan=free)" 'https://shop.test/?status=401'`,
			flags:  "--max-lost 0", code: exit.TooManyLost, counts: "0 1 0",
		}.check(t, r)
	}
	tests["a user name without the run does not pass"] = func(t *testing.T) {
		j := r.run(t, `curl -s -x "$(echo "$https_proxy" | sed -E 's/,run(%2F|\/)[A-Z0-9]+//')" https://shop.test/`,
			"--attr", "plan=free", "--max-lost", "0")
		if j.ExitCode != exit.TooManyLost || !j.Incomplete {
			t.Error(j)
		}
	}
	for minPages, want := range map[string]summary.Outcome{"1": summary.Succeeded, "2": summary.TooFewPages} {
		tests["one of two pages is reported, with --min-pages "+minPages] = func(t *testing.T) {
			const script = `curl -s https://shop.test/; curl -s -x "$(echo "$https_proxy" | sed -E 's/,run(%2F|\/)[A-Z0-9]+//')" https://shop.test/`
			j := r.run(t, script, "--attr", "plan=free", "--min-pages", minPages)
			isUnchecked := strings.Contains(j.notes, "--min-pages cannot be checked")
			if j.Outcome != want || !j.Incomplete || isUnchecked != (want == summary.TooFewPages) {
				t.Error(j)
			}
		}
	}
	together(t, tests)

	t.Run("a broken stream does not pass", func(t *testing.T) {
		// The first request gets a 407, and the report of the login that follows is usually lost
		// with the gateway.
		j := r.run(t, fmt.Sprint("curl -s --proxy-anyauth https://shop.test/; kill -s KILL ", serve.Pid),
			"--attr", "plan=free", "--max-lost", "100%")
		if j.Lost.Count > 0 || strings.Contains(j.notes, "no request has reached a proxy") {
			t.Errorf("the run has drawn a conclusion from the missing counts: %v", j)
		}
		if j.Outcome != summary.TooManyLost || !j.Incomplete ||
			!strings.Contains(j.notes, "the gateway no longer reports on this run") {
			t.Error(j)
		}
	})
}

// checkTwoRuns asks for 8 pages in each run, under a Budget for 10.
func checkTwoRuns(t *testing.T, r *runRig) {
	var runs [2]finishedRun
	crawl := func(i int) func(*testing.T) {
		return func(t *testing.T) {
			runs[i] = r.run(t, fmt.Sprintf("curl -s 'https://budget.test/run-%d/[1-8]'", i),
				"--attr", "plan=capped", "--max-lost", "0")
		}
	}
	together(t, map[string]func(*testing.T){"first": crawl(0), "second": crawl(1)})
	if pages := runs[0].Counts.Pages + runs[1].Counts.Pages; pages != 10 {
		t.Errorf("the runs have got %d pages under one Budget for 10", pages)
	}

	for i, j := range runs {
		var want, got []string
		for n := j.Counts.Pages + 1; n <= 8; n++ {
			want = append(want, fmt.Sprintf("https://budget.test/run-%d/%d budget_exhausted", i, n))
		}

		for _, loss := range j.Lost.URLs {
			got = append(got, loss.URL+" "+loss.Error)
		}
		if len(want) > 0 && !strings.Contains(j.notes, "the Budget default/capped is spent; it refills at 2") {
			t.Errorf("run %d does not name the Budget: %v", i, j)
		}

		countsOwn := j.Counts.Requests == 8 && j.Cost == fmt.Sprint(j.Counts.Pages) &&
			j.Counts.BytesDown > 0 && len(j.Findings) == 0
		if !slices.Equal(got, want) || !countsOwn || (j.ExitCode == exit.TooManyLost) != (len(want) > 0) {
			t.Errorf("run %d should have lost %q: %v", i, want, j)
		}
	}
}

// browse is a script that opens each URL of $urls in a new Chromium.
func browse(urls string) string {
	sandbox := ""
	if os.Geteuid() == 0 {
		sandbox = "--no-sandbox"
	}
	return `trap 'wait; exit' TERM; for url in ` + urls + `; do
chromium --headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update --disable-sync ` + sandbox + ` \
  --user-data-dir="$(mktemp -d -p "$HOME")" $EGRESS_CHROMIUM_ARGS --dump-dom "$url" 2>/dev/null; done; true`
}

// pageWith responds to a document with html and the status in its query, and to anything else with
// an empty script.
func pageWith(html string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Sec-Fetch-Dest") != "document" {
			w.Header().Set("Content-Type", "text/javascript")
			return
		}
		w.Header().Set("Content-Type", "text/html")
		respondWithStatus(w, r)
		io.WriteString(w, html)
	}
}

func TestRunUnattended_CountsOnlyTheDocumentsAndCallsOfChromium(t *testing.T) {
	tier.Full(t, "it starts Chromium many times")
	installed.Need(t, "chromium")

	var scripts strings.Builder
	for n := range 40 {
		fmt.Fprintf(&scripts, `<script src="/%d.js"></script>`, n)
	}

	r := newRunRig(t, map[string]http.HandlerFunc{
		"one-try.test":      pageWith(`<script src="/app.js"></script>`),
		"shop.one-try.test": pageWith(scripts.String()),
		"news.test":         pageWith(`<script src="https://dead.test/track.js"></script><script>let x = new XMLHttpRequest(); x.open("GET", "/api", false); x.send()</script>`),
	})
	r.serve(t)

	for name, test := range withEitherGateway(r, map[string]runCase{
		"three of six documents": {
			script: browse("$(seq -f 'https://shop.one-try.test/%g' 3) $(seq -f 'https://shop.one-try.test/%g?status=403' 3)"),
			flags:  "--forward --max-lost 5%",
			code:   exit.TooManyLost, counts: `3 3 \d+`, says: `3 URLs are lost \(50.0%\)`,
		},
		"a dead tracker": {
			script: browse("https://news.test/"), flags: "--forward --max-lost 0",
			counts: "2 0 [12]", says: "of a browser ha.* failed or been cancelled",
		},
		"block pages with a script": {
			script: browse("$(seq -f 'https://one-try.test/%g?status=403' 1000)"),
			flags:  "--forward --give-up-after 3s", plan: "paid",
			code: exit.GaveUp, counts: `0 \d+ \d+`,
		},
	}) {
		t.Run(name, test)
	}
}

func TestRun_SaysThatItDoesNotUseAnInheritedProxy(t *testing.T) {
	tier.Full(t, "epx waits for 20 seconds for a proxy")
	t.Parallel()
	cmd := newRunRig(t, nil).epx(t.Context(), "run", "--proxy", "127.0.0.1:1",
		"--probe-url", "http://probe.test/", "--", "true")
	cmd.Env = append(cmd.Env, "https_proxy=http://joe:zzz@127.0.0.1:1")
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != exit.Unreachable ||
		!strings.Contains(string(out), "epx does not use that variable") ||
		strings.Contains(string(out), "zzz") {
		t.Errorf("epx has ended with %v:\n%s", cmd.ProcessState, out)
	}
}
