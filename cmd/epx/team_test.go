//go:build linux

package main

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// TestASharedHost follows a team from its first start to the morning after a crash.
func TestASharedHost(t *testing.T) {
	t.Parallel()
	tier.Full(t, "the usage is saved every ten seconds")
	for _, command := range []string{"serve", "up"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			host, metrics := newUser(t), ports.Address(t)
			chat := httptest.NewServer(&receiver{})
			defer chat.Close()
			flags := append([]string{
				command, "--demo", "--detach", "--save", "--public-host=localhost",
				"--tls-listen", ports.Address(t), "--api-tls-listen", ports.Address(t),
				"--metrics-listen", metrics, "--notify-url=" + chat.URL + "/hook-secret",
			}, host.listen...)
			host.write("budget.yaml", budgetOf("1G"))
			if command == "serve" {
				flags = append(flags, "-f", "budget.yaml")
			}
			host.expect(0, "Public    https://localhost:", flags...)
			if command == "up" {
				origin := host.variables()["ORIGIN"]
				host.epx("import", origin+"/vendor.txt", "--source=list", "--probe-url", origin, "--probe-interval=5s")
				host.epx("apply", "-f", "budget.yaml")
			}
			host.ready(3)
			host.epx("create", "token", "team")
			laptop := teammateOf(host)
			crawlsALimitedSite(laptop, host)
			aTeammateSeesTheBudget(laptop)
			metricsCoverBothPrograms(t, metrics)
			host.awaitText(true, "127.0.81.200 limits", "logs", "events")
			awaitSavedUsage(host)

			host.killAll()
			host.home = t.TempDir() // It is also the working directory, against which no saved path may be resolved.
			r := host.run("", command, "--detach")
			r.reads(t, 0, "Taken from ", "--notify-url="+chat.URL+"/...", "--public-host=localhost")
			if strings.Contains(r.stdout+r.stderr, "hook-secret") {
				t.Errorf("the start shows the URL of --notify-url: %+v", r)
			}
			host.ready(3)
			host.expect(0, "BLOCKED-TRIES", "usage", "--by=hour", "--site=127.0.81.200")
			consoleShows(host, "/sites/127.0.81.200", "<td class=\"text\">127.0.81.200 limits", `id="hour:`)
			crawlsALimitedSite(laptop, host)
			host.epx("down", "--destroy")
		})
	}
}

func (u *user) variables(flags ...string) (vars map[string]string) {
	u.decode(&vars, append([]string{"env"}, flags...)...)
	return vars
}

// teammateOf returns a user who has nothing but the variables of the principal team.
func teammateOf(host *user) *user {
	laptop := newUser(host.t)
	for name, value := range host.variables("--as=team") {
		laptop.env = append(laptop.env, name+"="+value)
	}

	for pin, want := range map[string]string{
		"": "is not trusted", "sha256//" + strings.Repeat("A", 43) + "=": "does not have the pinned key",
	} {
		stranger := laptop.in(host.t)
		stranger.env = append(stranger.env, "EGRESS_PINNED_KEY="+pin)
		stranger.expect(3, want, "status")
	}
	laptop.expect(0, "https://", "url")
	return laptop
}

// crawlsALimitedSite checks that the client gets a plain proxy URL, because many cannot use TLS to
// a proxy.
func crawlsALimitedSite(laptop, host *user) {
	const script = `case $https_proxy in http://*) curl -sS --parallel --parallel-immediate --parallel-max 8 -o /dev/null -w '%{http_code}\n' "$0/search/[1-40]"; esac`
	if r := laptop.run("", "run", "--inspect", "--", "sh", "-c", script,
		host.variables()["HTTPS_ORIGIN"]); strings.Count(r.stdout, "200\n") != 40 {
		laptop.t.Errorf("%+v", r)
	}
}

func aTeammateSeesTheBudget(laptop *user) {
	laptop.expect(0, "1G/month", "status", "--check")
	laptop.expect(0, "Budgets: traffic 0% of 1G/month", "top")
	link, stop := laptop.startConsole()
	defer stop()
	linkShows(laptop.t, link, "/costs", "of 1 GB a month")
}

// startConsole runs an epx console that serves the pages itself.
func (u *user) startConsole() (link string, stop func()) {
	output := filepath.Join(u.home, "link")
	file, err := os.Create(output)
	if err != nil {
		u.t.Fatal(err)
	}
	defer file.Close()

	console := u.command("console")
	console.Stdout = file
	if err := console.Start(); err != nil {
		u.t.Fatal(err)
	}
	u.awaitFile(output, "\n")
	printed, _ := os.ReadFile(output)
	return strings.TrimSpace(string(printed)), func() {
		console.Process.Kill()
		console.Wait()
	}
}

func metricsCoverBothPrograms(t *testing.T, address string) {
	res, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(res.Body) // It rejects a family that comes twice.
	for _, name := range []string{"egress_gateway_blocked_tries_total", "proxy_operator_proxies", "process_open_fds"} {
		if families[name] == nil {
			t.Errorf("the metrics lack %s: %v", name, err)
		}
	}
}

// awaitSavedUsage returns when the store has the blocked tries of the crawl. It reads a copy,
// because the operator locks the file.
func awaitSavedUsage(host *user) {
	copied := filepath.Join(host.t.TempDir(), "usage")
	eventually.True(host.t, "the usage being saved", func() bool {
		content, _ := os.ReadFile(filepath.Join(host.dir, "leases.db.usage"))
		os.WriteFile(copied, content, 0o600)
		saved, archive := file.New(copied), usage.NewArchive(clock.RealClock{}, logr.Discard())
		defer saved.Close()

		if _, err := saved.Load(host.t.Context(), archive.Restore); err != nil { // the copy can have half of a write
			return false
		}

		archive.Loaded()
		report, _ := archive.Report(usage.Query{By: usage.BySite})
		site := report.Sums["127.0.81.200"]
		return site != nil && site.Results.BlockedTries > 0
	})
}

// certificateUntil returns a user's own certificate for localhost, which is valid for a year before end.
func certificateUntil(end time.Time) selfsigned.Certificate {
	return selfsigned.New(x509.Certificate{
		DNSNames: []string{"localhost"}, NotBefore: end.AddDate(-1, 0, 0), NotAfter: end,
	})
}

func TestAWrongCertificateOrHostStopsTheStartAndIsNotSaved(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	expired := certificateUntil(time.Now().AddDate(-1, 0, 0))
	files := []string{
		"--tls-cert-file", u.write("old.crt", string(expired.PEM)), "--tls-key-file",
		u.write("old.key", string(expired.KeyPEM)),
	}

	up := append([]string{"up", "--save", "--detach"}, u.listen...)
	u.expect(1, "old.crt expired at", slices.Concat(up, files, []string{"--public-host=localhost"})...)
	u.expect(2, "need --public-host", slices.Concat(up, files)...)
	u.expect(2, "without a scheme or a port", append(up, "--public-host=https://localhost:3443")...)
	u.expect(2, "--notify-url or EGRESS_NOTIFY_URL must be a URL", append(up, "--notify-url=hooks.example/secret")...)
	u.expect(1, "use --public-host", append(up, "--operator-arg=--discovery-tls-cert-file=old.crt")...)
	if _, err := os.Stat(filepath.Join(u.dir, "flags.json")); err == nil {
		t.Error("flags that do not work were saved")
	}
}

func TestAReplacedCertificateGivesItsOwnPinOrNeedsAttention(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	issue := func(end time.Time) {
		certificate := certificateUntil(end)
		u.write("host.crt", string(certificate.PEM))
		u.write("host.key", string(certificate.KeyPEM))
	}
	issue(time.Now().AddDate(0, 1, 0))
	u.serve("--demo", "--public-host=localhost", "--tls-cert-file=host.crt", "--tls-key-file=host.key",
		"--tls-listen", ports.Address(t), "--api-tls-listen", ports.Address(t))
	u.epx("create", "token", "team")
	issue(time.Now().AddDate(0, 1, 0))

	laptop := newUser(t)
	for name, value := range u.variables("--as=team") {
		laptop.env = append(laptop.env, name+"="+value)
	}
	laptop.awaitText(true, "@localhost:", "url")
	issue(time.Now().Add(time.Hour))
	u.expect(1, "host.crt expires within a day", "status", "--check")
	issue(time.Now().AddDate(-1, 0, 0))
	u.expect(1, "the next start will fail", "status", "--check")
}

// receiver is a chat service.
type receiver struct {
	mu    sync.Mutex
	texts []string
}

func (r *receiver) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	var message struct{ Text string }
	body, _ := io.ReadAll(req.Body)
	json.Unmarshal(body, &message)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.texts = append(r.texts, message.Text)
}

// await returns when the messages are exactly one for each prefix.
func (r *receiver) await(t *testing.T, prefixes ...string) {
	t.Helper()
	eventually.Within(3*time.Minute).Succeeds(t, "the messages", func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if !slices.EqualFunc(slices.Sorted(slices.Values(r.texts)),
			slices.Sorted(slices.Values(prefixes)), strings.HasPrefix) {
			return fmt.Errorf("got %q, want %q", r.texts, prefixes)
		}
		return nil
	})
}

func TestAReceiverIsToldWhenABudgetIsSpentAndACrawlStandsStillAndWhenEachEnds(t *testing.T) {
	t.Parallel()
	tier.Full(t, "an item ends after half a minute")
	chat := &receiver{}
	server := httptest.NewServer(chat)
	defer server.Close()
	in := &installation{user: newUser(t), vendor: newListVendor(t, "127.0.79.1", "127.0.79.2")}
	in.origin = startSite(t)
	in.write("crawl.yaml", budgetOf("100"))
	in.serve("--proxies", in.write("list.txt", in.vendor.list()), "-f", "crawl.yaml",
		"--probe-url", in.origin, allowLoopback, "--notify-url", server.URL)
	in.ready(2)
	in.epx("create", "token", "team")
	in.awaitStatus(http.StatusServiceUnavailable, in.epx("url", "--as=team"))
	const spent, stalled = "budget traffic: all of 100 is spent", "127.0.0.2"
	for _, p := range in.ready(2) {
		in.epx("ban", p.Name, "--target=127.0.0.2", "--for=1h")
	}
	crawler := in.command("run", "--inspect", "--", "curl", "-sS", "--retry", "9", in.origin)
	if err := crawler.Start(); err != nil {
		t.Fatal(err)
	}
	defer crawler.Wait()
	begun := []string{greeting, "Needs attention: " + spent, "Needs attention: " + stalled}
	chat.await(t, begun...)
	in.expect(1, spent, "status", "--check")

	in.write("crawl.yaml", budgetOf("1G"))
	in.epx("unban", "--target=127.0.0.2")
	chat.await(t, append(begun, "No longer needs attention, after ", "No longer needs attention, after ")...)
	in.epx("status", "--check")
	in.expect(0, "s: budget traffic\n", "logs")
	in.expect(0, "\t127.0.0.2\tNo longer needs attention", "logs", "events")
}

const greeting = "Notifications work"

func TestAReceiverIsTestedOnceAndIsToldWhenAllProxiesDieAfterOne(t *testing.T) {
	t.Parallel()
	tier.Full(t, "an item begins after ten seconds")
	chat := &receiver{}
	hooks := http.NewServeMux()
	hooks.Handle("/right", chat)
	server := httptest.NewServer(hooks)
	defer server.Close()
	in := &installation{user: newUser(t), vendor: newListVendor(t, "127.0.79.11", "127.0.79.12")}
	in.origin = startSite(t)
	restart := func(list, hook string) {
		in.run("", "down")
		in.serve("--proxies", in.write("list.txt", list), "--probe-url", in.origin,
			"--probe-interval=3s", "--notify-url", server.URL+hook)
	}

	restart(in.vendor.list(), "/wrong")
	const failing = "messages do not reach --notify-url: the receiver responded with 404\n"
	in.awaitText(true, failing, "status")
	in.expect(1, failing, "status", "--check")

	restart(in.vendor.list(), "/right")
	chat.await(t, greeting)
	eventually.True(t, "the URL is remembered", func() bool { return standalone.Dir(in.dir).Receiver().Accepted != "" })
	in.epx("status", "--check")
	in.awaitText(true, " kB in the last day\n", "status")

	restart(strings.Replace(in.vendor.list(), "first-password", "wrong", 1), "/right")
	const one = "Needs attention: 1 proxy is unhealthy"
	chat.await(t, greeting, one)
	in.vendor.renew()
	chat.await(t, greeting, one, "Needs attention: 2 proxies are unhealthy",
		"Needs attention: no proxy is available; one has failed like this: ")
}
