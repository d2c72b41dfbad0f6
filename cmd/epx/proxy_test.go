//go:build linux

package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// rotatingLogin has no ID, so the vendor gives each connection a new address in 127.128.0.0/10.
const rotatingLogin = "customer-" + demovendor.Username + ":" + demovendor.Password

func startRotatingEndpoint(t *testing.T) (address string) {
	vendor, err := demovendor.Start(t.Context(), demovendor.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(vendor.Close)
	return vendor.Address.String()
}

func TestRun_CrawlsThroughOneProxyAndHidesItsPassword(t *testing.T) {
	t.Parallel()
	site := startSite(t)
	address := startRotatingEndpoint(t)
	url := "socks5://" + rotatingLogin + "@" + address
	for _, c := range []struct {
		proxy, variable string
		warns           bool
	}{
		{proxy: url, variable: "EGRESS_LIST_PROXY=ignored", warns: true},
		{proxy: "env", variable: "EGRESS_LIST_PROXY=" + url},
		{proxy: address, variable: "EGRESS_LIST_CREDENTIALS=" + rotatingLogin},
	} {
		u := newUser(t).in(t, c.variable)
		r := u.run("", "run", "--proxy", c.proxy, "--probe-url", site,
			allowLoopback, "--", "sh", "-c", `env; curl -fsS "$0"`, site)
		if r.code != 0 || !strings.Contains(r.stdout, "127.128.0.") {
			t.Errorf("--proxy %s: %+v, want a page through an exit of the vendor", c.proxy, r)
		}
		if strings.Contains(r.stdout+r.stderr, demovendor.Password) ||
			strings.Contains(r.stderr, "ps shows") != c.warns {
			t.Errorf("--proxy %s: %+v, want no password, and a warning only if the argument has one", c.proxy, r)
		}
	}
}

func TestServe_KeepsThePasswordOfOneProxyOnlyInTheSavedFlags(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.origin = startSite(t)
	line := startRotatingEndpoint(t) + ":" + rotatingLogin
	first := u.run("", append([]string{
		"serve", "--detach", "--save", "--proxy", line, "--rotating", "--probe-url", u.origin, allowLoopback,
	}, u.listen...)...)
	if first.code != 0 {
		t.Fatalf("epx serve: %+v", first)
	}
	arguments, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", u.processes()["epx"][0]))
	if err != nil {
		t.Fatal(err)
	}
	u.epx("down")

	second := u.run("", "serve", "--detach")
	u.expect(0, "rotating", "get", "proxies")
	u.mustExit(u.epx("url"))
	inherited := u.in(t, "EGRESS_LIST_PROXY="+line).epx("run", "--", "env")
	u.epx("down")

	shown := fmt.Sprint(first, second, string(arguments), inherited)
	if strings.Contains(shown, demovendor.Password) || strings.Count(shown, "ps shows") != 1 {
		t.Errorf("want one warning and no password in %s", shown)
	}
	if got := filesWith(t, u.dir, demovendor.Password); got != "flags.json -rw-------" {
		t.Errorf("the password is in these files: %s", got)
	}
}

// filesWith returns the names and permissions of the files below dir that contain text.
func filesWith(t *testing.T, dir, text string) string {
	var found []string
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if strings.Contains(string(data), text) {
			found = append(found, info.Name()+" "+info.Mode().String())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(found, ", ")
}

func TestGatewayArg_TurnsOnTheAccessLogOfRunAndOfALaterServe(t *testing.T) {
	t.Parallel()
	u := newUser(t).in(t, "EGRESS_LIST_CREDENTIALS="+rotatingLogin)
	u.origin = startSite(t)
	site := strings.Trim(strings.TrimPrefix(u.origin, "http:"), "/")
	flags := []string{
		"--proxy", startRotatingEndpoint(t), "--probe-url", u.origin, allowLoopback,
		"--gateway-arg=--access-log",
	}
	logsTheRequest := regexp.MustCompile(`"level":1.*` + regexp.QuoteMeta(site)).MatchString

	r := u.run("", slices.Concat([]string{"run"}, flags, []string{"curl", "-fsS", u.origin})...)
	if r.code != 0 || !logsTheRequest(r.stderr) {
		t.Errorf("epx run: %+v", r)
	}

	u.epx(slices.Concat([]string{"serve", "--detach", "--save"}, flags, u.listen)...)
	u.epx("down")
	u.expect(2, "--gateway-arg: --max-sessions is 0", "serve", "--detach", "--save", "--gateway-arg=--max-sessions=0")
	u.epx("serve", "--detach")
	u.mustExit(u.epx("url"))
	u.epx("down")
	if log := u.epx("logs", "gateway"); !logsTheRequest(log) {
		t.Errorf("the log of epx serve is:\n%s", log)
	}
}

func TestRun_ServesTheMetricsOfItsGatewayOrNamesTheBusyAddress(t *testing.T) {
	t.Parallel()
	u := newUser(t).in(t, "EGRESS_LIST_CREDENTIALS="+rotatingLogin)
	site, metrics := startSite(t), ports.Address(t)
	run := []string{"run", "--inspect", "--proxy", startRotatingEndpoint(t), "--probe-url", site, allowLoopback}
	const script = `curl -fsS "$0" && curl -fsS --noproxy '*' "http://$1/metrics"`

	r := u.run("",
		slices.Concat(run, []string{"--metrics-listen", metrics, "--", "sh", "-c", script, site, metrics})...)
	if r.code != 0 || !strings.Contains(r.stdout, `egress_gateway_sent_requests_total{reason="first"} 1`) {
		t.Errorf("epx run: %+v, want one request in the metrics", r)
	}

	busy := strings.Trim(strings.TrimPrefix(site, "http:"), "/")
	r = u.run("", slices.Concat(run, []string{"--metrics-listen", busy, "--", "echo", "started"})...)
	if r.code == 0 || strings.Contains(r.stdout, "started") || !strings.Contains(r.stderr, "metrics-listen") {
		t.Errorf("epx run with a busy address: %+v, want an error that names the flag", r)
	}
}
