//go:build unix

package cli

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// exitIn starts a proxy through which every site returns the trace of an exit, and returns its address.
func exitIn(t *testing.T, country string, number int) string {
	return exitWith(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "ip=192.0.2.%d\nloc=%s\n", number, country)
	})
}

// limitedExit is like exitIn for a German exit, but responds with 429 after some requests.
func limitedExit(t *testing.T, allowed int32) string {
	var requests atomic.Int32
	return exitWith(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) > allowed {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		fmt.Fprint(w, "ip=192.0.2.11\nloc=DE\n")
	})
}

// exitWith starts a proxy through which handler responds for every site, and returns its address.
func exitWith(t *testing.T, handler http.HandlerFunc) string {
	page := httptest.NewServer(handler)
	t.Cleanup(page.Close)

	proxy := servers.Listen(t, servers.AnyPort)
	servers.Proxy(t, proxy, forwardproxy.Config{Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, page.Listener.Addr().String())
	}})
	return proxy.Addr().String()
}

func TestObservedCountry_SelectsTheExitsOfAListThatNamesNone(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	r := newRunRig(t, nil)
	plain := writeFile(t, r.dir, "plain.txt",
		strings.Join([]string{exitIn(t, "DE", 1), exitIn(t, "NL", 2), exitIn(t, "DE", 3), exitIn(t, "XX", 4)}, "\n"))
	stated := writeFile(t, r.dir, "stated.csv",
		fmt.Sprintf("proxy,country\n%s,us\n%s,Germany\n", exitIn(t, "DE", 5), exitIn(t, "DE", 6)))
	single := writeFile(t, r.dir, "single.csv", fmt.Sprintf("proxy,country\n%s,us\n", exitIn(t, "DE", 7)))
	unnamed := writeFile(t, r.dir, "unnamed.txt", exitIn(t, "", 8))
	british := writeFile(t, r.dir, "british.txt", exitIn(t, "GB", 9))
	owned := writeFile(t, r.dir, "owned.txt", exitWith(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"data":{"ip":"192.0.2.10","asn":{"country":"DE"},"location":{"country_code":"FR"}}}`)
	}))
	limited := writeFile(t, r.dir, "limited.txt", limitedExit(t, 1))
	const probe, observe = "--probe-url=http://probe.test/", "--observe-exit"
	run := func(list, script string, flags ...string) []string {
		return slices.Concat([]string{"run", "--proxies", list, probe}, flags, []string{"--", "sh", "-c", script})
	}
	// A run may begin before a slow probe has ended, so the crawl goes on until it has seen two exits.
	const crawl = `for i in $(seq 1000); do
		seen=$({ echo "$seen"; curl -sS -H 'Connection: close' 'http://shop.test/[1-12]'; } | grep ip= | sort -u)
		[ $(echo "$seen" | wc -l) -ge 2 ] && break
	done; echo "$seen"`

	tests := map[string]func(*testing.T){}
	for name, c := range map[string]struct {
		args []string
		code int
		want string
	}{
		"German exits":    {run(plain, crawl, observe, "--attr=country=de"), 0, `^ip=192.0.2.1\nip=192.0.2.3\n[^=]*$`},
		"another country": {run(plain, "true", observe, "--attr=country=fr"), 2, `the known countries are de, nl\n`},
		"not observed":    {run(plain, "true", "--attr=country=de"), 2, `use --observe-exit`},
		"upper case": {
			run(plain, "true", observe, "--attr=country=DE"), 2, `de, nl; use country=de instead\n`,
		},
		"uk":                          {run(british, "true", observe, "--attr=country=uk"), 2, `are gb; use country=gb instead\n`},
		"the network owner's country": {run(owned, "true", observe, "--attr=country=de"), 2, `countries are fr\n`},
		"repeats are rejected": {
			run(limited, "true", observe, "--attr=country=de"), 2, `repeats of the probe got the status 429;`,
		},
		"a page without a country": {
			run(unnamed, "true", observe, "--attr=country=de"), 2,
			`--attr: no probe has observed a country; the probe URL`,
		},
		"stated wins": {
			run(stated, "true", observe, "--attr=country=de"), 2, `the known countries are germany, us\n`,
		},
		"status": {
			run(single, "epx status --check && epx get proxies", observe, "--attr=country=us"), 0,
			`(?s)1 proxy is in another country than stated: \S+ states us and is observed in de.*OBSERVED-COUNTRY.*country=us\S* +de\n`,
		},
		"check": {
			[]string{"check", stated, probe, observe, "--timeout=1m"},
			0,
			`(?s)de \(listed as us\).*1 entry is in another country`,
		},
	} {
		tests[name] = func(t *testing.T) {
			cmd := r.epx(t.Context(), c.args...)
			var notes strings.Builder
			cmd.Stderr = &notes
			out, _ := cmd.Output()
			if got := string(out) + notes.String(); cmd.ProcessState.ExitCode() != c.code ||
				!regexp.MustCompile(c.want).MatchString(got) {
				t.Errorf("epx has ended with %v and this output, want %d and %s:\n%s",
					cmd.ProcessState, c.code, c.want, got)
			}
		}
	}
	together(t, tests)
}

func TestRun_SaysHowManyProxiesHaveNoCountryAndWhy(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	r := newRunRig(t, nil)
	var connections atomic.Int32
	rotating := exitWith(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "ip=198.51.100.%d\nloc=DE\n", connections.Add(1))
	})
	partly := writeFile(t, r.dir, "partly.txt", strings.Join([]string{
		exitIn(t, "DE", 12), exitIn(t, "NL", 13), exitIn(t, "", 14),
		limitedExit(t, 1), limitedExit(t, 1), limitedExit(t, 0), rotating,
	}, "\n"))

	cmd := r.epx(t.Context(), "run", "--proxies", partly, "--probe-url=http://probe.test/", "--observe-exit",
		"--attr=country=de", "--", "cat")
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	// A run may begin before a slow probe has ended, so the command lasts until the final count.
	var notes strings.Builder
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		fmt.Fprintln(&notes, lines.Text())
		if strings.HasSuffix(lines.Text(), " healthy") {
			stdin.Close()
		}
	}

	want := regexp.MustCompile(`1 of 1 proxy is healthy\n` +
		`epx: 2 proxies have no confirmed country yet, because immediate repeats .* status 429.*\n` +
		`epx: 1 proxy has no .* because of failed probes, .*429.*\n` +
		`epx: 1 proxy has no .* because the address has changed between connections.*\n` +
		`epx: 1 proxy has no .* because the probe URL names none`)
	if err := cmd.Wait(); err != nil || !want.MatchString(notes.String()) {
		t.Errorf("epx has ended with %v and printed:\n%s", err, &notes)
	}
}

func TestServe_SaysWhatSaveAndATokenLeaveOut(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	r := newRunRig(t, nil)
	r.env = append(r.env, "EGRESS_VIA_CREDENTIALS=me:zzz")

	// The only entry is on loopback, so the --via proxy gets no connection.
	serve := r.epx(t.Context(), "serve", "--save", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0",
		"--proxies", writeFile(t, r.dir, "plain.txt", exitIn(t, "DE", 1)),
		"--probe-url=http://probe.test/", "--observe-exit",
		"--via", servers.Listen(t, servers.AnyPort).Addr().String())
	var notes strings.Builder
	serve.Stderr = &notes
	if err := serve.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		serve.Wait()
		if got := notes.String(); !strings.Contains(got, "save --via-credentials-file FILE") ||
			strings.Contains(got, "zzz") {
			t.Errorf("want a warning about the login, without its password:\n%s", got)
		}
	})

	eventually.True(t, "the country is observed", func() bool {
		out, _ := r.epx(t.Context(), "get", "proxies").Output()
		return strings.Contains(string(out), "OBSERVED-COUNTRY")
	})
	for attribute, warns := range map[string]bool{"country=de": true, "city=bonn": false} {
		out, err := r.epx(t.Context(), "create", "token", "a", "--attr", attribute).CombinedOutput()
		if err != nil || strings.Contains(string(out), "only stated countries") != warns {
			t.Errorf("for %s, epx has ended with %v and printed:\n%s", attribute, err, out)
		}
	}
}

func TestRun_ReportsAFailingViaWhileItWaitsForProxies(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	r := newRunRig(t, nil)
	entry, via := exitIn(t, "DE", 1), servers.Listen(t, servers.AnyPort)
	var accepts atomic.Bool
	servers.Proxy(t, via, forwardproxy.Config{
		Authorize: func(string, string, bool) bool { return accepts.Load() },
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, entry)
		},
	})

	cmd := r.epx(t.Context(), "run", "--proxy=http://198.51.100.1:8080", "--probe-url=http://probe.test/",
		"--via", via.Addr().String(), "--", "true")
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	// The run succeeds only if the message comes before it has given up.
	var notes strings.Builder
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		fmt.Fprintln(&notes, lines.Text())
		accepts.Store(strings.Contains(notes.String(), "requires a login"))
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("epx has ended with %v and printed:\n%s", err, &notes)
	}
}
