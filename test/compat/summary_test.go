package compat

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// The samples of the summary depend on the Site, the crawl and the shop, so do not change them. The
// Site allows one try and no learning, so that a better rule for retries changes no count.
const (
	summarySite = `
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: shop}
spec: {hosts: [shop.test], maxTries: 1, learning: Disabled, refuse: [image]}
`
	summaryCrawl = `
curl -s 'https://shop.test/{1,2,3,missing,logo.png,icon.png,photo.png}'
curl -s -H 'Sec-Fetch-Dest: script' -b visitor=1 https://shop.test/app.js https://shop.test/app.js
curl -s 'https://shop.test/{broken?page=2,forbidden,limited}'
curl -s --data order https://shop.test/dropped
exit 0`
)

func respondAsShop(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/missing":
		w.WriteHeader(http.StatusNotFound)
	case "/broken":
		w.WriteHeader(http.StatusNotImplemented)
	case "/forbidden":
		w.WriteHeader(http.StatusForbidden)
	case "/limited":
		w.WriteHeader(http.StatusTooManyRequests)
	case "/dropped":
		panic(http.ErrAbortHandler)
	case "/app.js":
		w.Header().Set("Content-Type", "text/javascript")
		w.Header().Set("Cache-Control", "max-age=3600")
	}
	// A long body makes the bytes received clearly differ from the bytes sent.
	_, _ = io.WriteString(w, strings.Repeat("page ", 20_000))
}

// startShop returns a proxy that connects shop.test:443 to the shop and every other address to a
// page for probes. It also returns the shop's certificate as PEM.
func startShop(t *testing.T) (proxy, certificate string) {
	signed := selfsigned.New(x509.Certificate{DNSNames: []string{"shop.test"}})
	shop := servers.Unstarted(t, servers.AnyPort, respondAsShop)
	shop.TLS = signed.Config()
	shop.StartTLS()

	probed := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(probed.Close)

	listener := servers.Listen(t, servers.AnyPort)
	servers.Proxy(t, listener, forwardproxy.Config{
		Authorize: forwardproxy.StaticCredentials("customer", "password"),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			to := probed
			if address == "shop.test:443" {
				to = shop
			}
			return new(net.Dialer).DialContext(ctx, network, to.Listener.Addr().String())
		},
	})
	return listener.Addr().String() + ":customer:password", string(signed.PEM)
}

// keepEnvironment undoes what epx run sets in its own process for the command.
func keepEnvironment(t *testing.T) {
	before := os.Environ()
	t.Cleanup(func() {
		os.Clearenv()
		for _, variable := range before {
			name, value, _ := strings.Cut(variable, "=")
			must(t, os.Setenv(name, value)) //nolint:usetesting // t.Setenv would undo this again
		}
	})
}

// runCrawl runs the crawl of the samples with file as its --summary-file, and returns the exit code.
func runCrawl(t *testing.T, file string) int {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	return runCrawlWith(t, "--max-lost", "1", "--summary-file", file)
}

// runCrawlWith is runCrawl with other flags, and in the present state directory.
func runCrawlWith(t *testing.T, flags ...string) int {
	keepEnvironment(t)

	proxy, certificate := startShop(t)
	dir := t.TempDir()
	for name, text := range map[string]string{"list.txt": proxy, "site.yaml": summarySite, "shop.crt": certificate} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	return cli.Run(slices.Concat([]string{
		"epx", "run", "--proxies", dir + "/list.txt", "-f", dir + "/site.yaml", "--site-ca-file", dir + "/shop.crt",
		"--probe-url", "http://probe.test/", "--cache", "--price-per-request", "0.25",
	}, flags, []string{"--", "sh", "-c", summaryCrawl}), strings.NewReader(""), io.Discard, t.Output())
}

func TestSummary_WriteSample(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}

	file := filepath.Join(*samples, "summary.json")
	runCrawl(t, file)
	must(t, os.Chmod(file, 0o644))
}

// A scheduled crawl finds the summary of its last run in the file, and epx run replaces only a file
// that it recognizes as a summary.
func TestSummary_OfEveryReleaseIsRecognized(t *testing.T) {
	eachRelease(t, "summary.json", func(t *testing.T, r release) {
		must(t, summary.CheckFile(r.copyOf(t, "summary.json")))
	})
}

// epx get runs prints a job's stored summaries after it has decoded them.
func TestSummary_OfEveryReleaseOpensWhole(t *testing.T) {
	eachRelease(t, "summary.json", func(t *testing.T, r release) {
		encoded, err := json.Marshal(decode[summary.Document](t, r.file("summary.json")))
		var got object
		must(t, errors.Join(err, json.Unmarshal(encoded, &got)))

		fields := fieldsOf("", got)
		for _, field := range fieldsOf("", decode[object](t, r.file("summary.json"))) {
			if !slices.Contains(fields, field) {
				t.Errorf("the field %s is lost", field)
			}
		}
	})
}

// The script of a scheduled crawl reads the new summary in the same way as the old one.
func TestSummary_KeepsItsFieldsAndTheirMeaning(t *testing.T) {
	tier.Standard(t)
	const newest = release("testdata/stored/8d4ffbc6")
	file, began := newest.copyOf(t, "summary.json"), time.Now()
	code := runCrawl(t, file)
	want, got := decode[object](t, newest.file("summary.json")), decode[object](t, file)

	if released := at[float64](want, "exitCode"); code != int(released) {
		t.Errorf("the exit code was %v and is %d", released, code)
	}
	fields := fieldsOf("", got)
	for _, field := range fieldsOf("", want) {
		if !slices.Contains(fields, field) {
			t.Errorf("the summary has lost the field %s", field)
		}
	}

	checkTimesOfRun(t, got, began)
	checkBytesOfRun(t, want, got)
	if lost := missing("summary", exactFields(want), exactFields(got)); lost != "" {
		t.Error(lost)
	}
}

func checkTimesOfRun(t *testing.T, document object, began time.Time) {
	times := []time.Time{began.Truncate(time.Second)}
	for _, field := range []string{"startedAt", "endedAt"} {
		when, err := time.Parse(time.RFC3339, at[string](document, field))
		if err != nil || when.Location() != time.UTC {
			t.Errorf("%s is %v, want a time in UTC", field, document[field])
		}
		times = append(times, when)
	}

	if times = append(times, time.Now()); !slices.IsSortedFunc(times, time.Time.Compare) {
		t.Errorf("the start of the test, startedAt, endedAt and the present are out of order: %v", times)
	}
}

// checkBytesOfRun compares the byte counts within a factor of two. That allows for other handshakes
// and header fields, but not for another unit or direction.
func checkBytesOfRun(t *testing.T, want, got object) {
	for _, path := range [][]string{{"counts", "bytesUp"}, {"counts", "bytesDown"}, {"cache", "savedBytes"}} {
		if before, now := at[float64](want, path...), at[float64](got, path...); now < before/2 || now > 2*before {
			t.Errorf("%s was %v and is %v", strings.Join(path, "."), before, now)
		}
	}
}

// exactFields removes what differs between two runs of the same crawl. It also turns the list of
// lost URLs into an object by position, so that missing accepts new fields in its entries.
func exactFields(document object) object {
	for _, field := range []string{"startedAt", "endedAt", "messages", "findings", "proxyFindings"} {
		delete(document, field)
	}

	delete(at[object](document, "counts"), "bytesUp")
	delete(at[object](document, "counts"), "bytesDown")
	delete(at[object](document, "cache"), "savedBytes")

	lost := at[object](document, "lost")
	urls := object{"length": len(at[[]any](lost, "urls"))}
	for i, entry := range at[[]any](lost, "urls") {
		urls[strconv.Itoa(i)] = entry
	}
	lost["urls"] = urls
	return document
}
