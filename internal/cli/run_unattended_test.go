//go:build unix

package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// terminated is the exit code of a command that has died of SIGTERM.
const terminated = 128 + 15

// runUnattended runs epx with flags and a command against a site that responds with status, and returns
// the summary's file too.
func runUnattended(t *testing.T, status func(*http.Request) int, args ...string) (code int, notes string, d summary.Document) {
	keepEnvironment(t)
	list := listOfOwnSites(t, func(_ *httptest.Server, w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(status(r))
	})
	file := filepath.Join(t.TempDir(), "summary.json")
	if err := os.WriteFile(file, []byte(`{"version":1,"outcome":"succeeded"}`), 0o644); err != nil {
		t.Fatal(err)
	}

	run := []string{
		"run", "--inspect", "--proxies", list, "--probe-url", "http://127.0.0.3",
		"--allow-destinations=127.0.0.2/31", "--summary-file", file,
	}
	code, _, notes = offline(t, "", append(run, args...)...)
	data, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(data, &d) != nil {
		t.Fatalf("the summary is %q (%v), and the notes are\n%s", data, err, notes)
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 || d.ExitCode != code || d.Version != 1 {
		t.Errorf("the file is %v (%v), and has %s for the exit code %d", info, err, data, code)
	}
	return code, notes, d
}

// withBadLinks has one broken page, one missing page, and one that works for a client that asks
// again with a header field.
func withBadLinks(r *http.Request) int {
	failsOnce := r.URL.Path == "/retried" && r.Header.Get("X-Again") == ""
	switch {
	case r.URL.Path == "/broken", failsOnce:
		return http.StatusNotImplemented
	case r.URL.Path == "/missing":
		return http.StatusNotFound
	}
	return http.StatusOK
}

func TestRunUnattended_ListsLostURLsAndFailsAboveTheLimit(t *testing.T) {
	const crawl = "curl -s '" + loginSite +
		"/{page,missing,retried,broken?key=zzz}'; curl -s -H 'X-Again: 1' " + loginSite + "/retried; exit "
	for _, c := range []struct {
		limit, commandCode string
		want               int
		outcome            summary.Outcome
	}{
		{"0", "0", exit.TooManyLost, summary.TooManyLost},
		{"25%", "0", 0, summary.Succeeded},
		{"0", "7", 7, summary.Failed},
	} {
		t.Run(string(c.outcome), func(t *testing.T) {
			code, notes, d := runUnattended(t, withBadLinks, "--max-lost", c.limit, "--", "sh", "-c", crawl+c.commandCode)
			if code != c.want || d.Outcome != c.outcome ||
				fmt.Sprint(*d.CommandExitCode) != c.commandCode || d.Counts.Requests != 5 {
				t.Errorf("the exit code is %d, and the summary is %+v", code, d)
			}
			if got := fmt.Sprint(d.Lost.List,
				d.Lost.Percent); got != "{1 0 [{"+loginSite+"/broken?key=zzz GET  server_error 501 }]} 25" {
				t.Errorf("the losses are %s", got)
			}
			if !strings.Contains(notes, "epx: 1 URL is lost (25.0%)") || strings.Contains(notes, "zzz") {
				t.Errorf("the notes should count the loss without its query:\n%s", notes)
			}
		})
	}
}

func TestRunUnattended_PrintsTheCommandThatAcceptsA401(t *testing.T) {
	unauthorized := func(r *http.Request) int {
		if r.URL.RequestURI() == "/" { // The probes must pass.
			return http.StatusOK
		}
		return http.StatusUnauthorized
	}
	code, notes, _ := runUnattended(t, unauthorized, "--max-lost=0", "--", "curl", "-s",
		loginSite+"/{?page=zzz,me;id=zzz,$(id),cart?key=zzz}")
	if code != exit.TooManyLost ||
		!strings.Contains(notes, "epx create site 127.0.0.2 --unauthorized-path /me,/cart --dry-run > ") ||
		strings.Contains(notes, "zzz") {
		t.Errorf("the exit code is %d, and the notes are\n%s", code, notes)
	}
}

func TestRunUnattended_PrintsOnlyJSONAlsoIfTheCommandCannotStart(t *testing.T) {
	for outcome, command := range map[summary.Outcome][]string{
		summary.TooManyLost: {"curl", "-s", loginSite + "/broken"}, summary.NotStarted: {"no-such-crawler"},
	} {
		t.Run(string(outcome), func(t *testing.T) {
			code, notes, stored := runUnattended(t, withBadLinks,
				slices.Concat([]string{"-o", "json", "--max-lost=0", "--"}, command)...)
			var printed summary.Document
			if err := json.Unmarshal([]byte(notes), &printed); err != nil || code == 0 ||
				printed.Outcome != outcome || !slices.Equal(printed.Messages, stored.Messages) {
				t.Errorf("the exit code is %d, and the notes are (%v)\n%s", code, err, notes)
			}
		})
	}
}

func TestRunUnattended_TheJSONHasALineOfItsOwn(t *testing.T) {
	_, notes, _ := runUnattended(t, withBadLinks, "-o", "json", "--", "sh", "-c", "printf unfinished >&2")
	if !strings.Contains(notes, "\n{") {
		t.Errorf("the notes are\n%s", notes)
	}
}

func TestRunUnattended_WritesTheSummaryAfterASignal(t *testing.T) {
	// This test is also epx.
	_, notes, d := runUnattended(t, withBadLinks, "--", "sh", "-c",
		"curl -s "+loginSite+"/broken; kill -s TERM "+epxPID+"; exec sleep 60")
	if d.Outcome != summary.Interrupted || d.ExitCode != terminated || d.Lost.Count != 1 {
		t.Errorf("the summary is %+v, and the notes are\n%s", d, notes)
	}
}

func TestRunUnattended_SaysThatACleanShutdownWasAnInterruption(t *testing.T) {
	code, notes, d := runUnattended(t, withBadLinks, "--quiet", "--", "sh", "-c",
		"trap 'kill $!; exit 0' TERM; sleep 60 & kill -s TERM "+epxPID+"; wait")
	if code != 0 || d.Outcome != summary.Interrupted ||
		!strings.Contains(notes, "interrupted by a signal, so the crawl may be incomplete") {
		t.Errorf("the exit code is %d, the summary is %+v, and the notes are\n%s", code, d, notes)
	}
}

func TestRunUnattended_ExitsWithTheSignalThatHasInterruptedIt(t *testing.T) {
	for _, limit := range []string{"--max-lost=0", "--min-pages=1"} {
		t.Run(limit, func(t *testing.T) {
			code, notes, d := runUnattended(t, withBadLinks, limit, "--", "sh", "-c",
				"curl -s "+loginSite+"/page; trap 'kill $!; exit 0' TERM; sleep 60 & kill -s TERM "+epxPID+"; wait")
			if code != terminated || *d.CommandExitCode != 0 || d.Outcome != summary.Interrupted {
				t.Errorf("the exit code is %d, the summary is %+v, and the notes are\n%s", code, d, notes)
			}
		})
	}
}

func TestRunUnattended_GivesUpWithASignalWhenEveryAddressIsBanned(t *testing.T) {
	var pages atomic.Int64
	banning := func(r *http.Request) int {
		if r.Host == "127.0.0.2" && pages.Add(1) > 4 {
			return http.StatusForbidden
		}
		return http.StatusOK
	}
	code, notes, d := runUnattended(t, banning, "--give-up-after=1s", "--", "curl", "-s", loginSite+"/[1-100000]")
	if code != exit.GaveUp || d.Outcome != summary.GaveUp ||
		*d.CommandExitCode != terminated || d.Lost.Count == 0 || len(d.Findings) == 0 {
		t.Errorf("the exit code is %d, the summary is %+v, and the notes are\n%s", code, d, notes)
	}
	if strings.Contains(notes, "--no-learning") {
		t.Errorf("turning learning off does not help against a ban:\n%s", notes)
	}
}

// Without --give-up-after, the outage would hold this crawl for an hour.
func TestRunUnattended_GivesUpWhenTheSiteDiesInMidCrawl(t *testing.T) {
	var pages atomic.Int64
	dying := func(r *http.Request) int {
		if r.Host == "127.0.0.2" && pages.Add(1) > 4 {
			return http.StatusBadGateway
		}
		return http.StatusOK
	}

	code, notes, d := runUnattended(t, dying, "--give-up-after=2s", "--wait=1s", "--", "curl", "-s", loginSite+"/[1-100000]")
	if code != exit.GaveUp || d.Outcome != summary.GaveUp || d.Lost.Count > 100 {
		t.Errorf("the exit code is %d, the summary is %+v, and the notes are\n%s", code, d, notes)
	}
}

func TestRunUnattended_RefusesACluster(t *testing.T) {
	oneOfSeveral := servers.TCP(t, func(c net.Conn) {
		http.ReadRequest(bufio.NewReader(c))
		fmt.Fprint(c, "HTTP/1.1 409 several_gateways\r\nContent-Length: 0\r\n\r\n")
	})
	for _, gateway := range []string{"http://gateway.egress.svc:3128", "http://" + oneOfSeveral.Addr().String()} {
		serveReport(t, gatewayapi.Report{}, func(o *server.Options) { o.Gateway.URL = gateway })
		runSteps(t, nil, []step{{
			"run --summary-file " + t.TempDir() + "/s.json false", exit.Invalid,
			"--summary-file does not work here, because each gateway of a cluster sees only some",
		}})
	}
}

func TestRunUnattended_RefusesBadFlagsBeforeAnythingStarts(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) { o.Gateway.URL = "http://127.0.0.1:3128" })
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/urls.txt", []byte("https://shop.example/\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("other.json", dir+"/link"); err != nil {
		t.Fatal(err)
	}

	const own = "run --proxies missing.txt "
	runSteps(t, nil, []step{
		{"run --max-lost 0 false", exit.Invalid, `--max-lost needs --inspect`},
		{own + "--max-lost 0 false", exit.Invalid, `--max-lost needs --inspect`},
		{own + "--give-up-after 5m false", exit.Invalid, `--give-up-after needs --inspect`},
		{own + "--give-up-after 0s false", exit.Invalid, `at least 1s`},
		{own + "--min-pages 1 false", exit.Invalid, `--min-pages needs --inspect`},
		{own + "--min-pages -1 false", exit.Invalid, `a number of pages`},
		{own + "--max-lost -1 false", exit.Invalid, `a number of URLs`},
		{own + "--max-lost 0.5 false", exit.Invalid, `a number of URLs`},
		{own + "--max-lost 101% false", exit.Invalid, `a number of URLs`},
		{own + "--max-lost NaN% false", exit.Invalid, `a number of URLs`},
		{own + "--summary-file= false", exit.Invalid, `--summary-file is empty`},
		{own + "--summary-file " + dir + " false", exit.Invalid, `must be a regular file`},
		{own + "--summary-file " + dir + "/link false", exit.Invalid, `must be a regular file`},
		{own + "--summary-file " + dir + "/urls.txt false", exit.Invalid, `urls.txt exists and is not a summary`},
		{own + "--summary-file " + dir + "/none/s.json false", exit.Invalid, `cannot create a file in`},
	})
}
