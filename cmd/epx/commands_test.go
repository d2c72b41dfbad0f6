//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// TestCommands shares one epx up among its subtests, which use different pools and sites.
func TestCommands(t *testing.T) {
	t.Parallel()
	demo := startDemo(t)
	demo.epx("create", "pool", "de", "--replicas", "3", "--attr", "country=de")
	demo.seesExits(demo.ready(3), "--attr", "country=de")

	for name, test := range map[string]func(*user){
		"URLRotatesAndASessionDoesNot":     urlRotates,
		"ImportAddsAndDeleteRemovesAList":  importAndDelete,
		"BanAndUnban":                      banAndUnban,
		"RepeatedSessionBanHitsOneExit":    repeatedSessionBan,
		"TopNamesForbiddenURLsAndBans":     topNamesForbiddenURLsAndBans,
		"StatusShowsABlockedCrawl":         statusShowsABlockedCrawl,
		"ScaleRotateAndDeleteAPool":        poolLifecycle,
		"StatusShowsALearnedRate":          statusShowsALearnedRate,
		"RefusalsAndACrawlDelayAreShown":   refusalsAndACrawlDelayAreShown,
		"CreateGetAndDeleteSites":          siteLifecycle,
		"CreateBanAndDeleteAVendor":        vendorLifecycle,
		"CreateVendorFindsMistakes":        vendorMistakes,
		"AVendorKeepsToItsBudget":          vendorBudget,
		"CreateGetAndDeleteBudgets":        budgetLifecycle,
		"EveryPresetIsAdmitted":            presetsAreAdmitted,
		"ApplyChecksEverythingFirst":       applyChecksFirst,
		"ApplyReplacesTheSpec":             applyReplacesTheSpec,
		"ApplyTakesTheOutputOfGet":         applyTakesTheOutputOfGet,
		"ApplyRemovesTheKeysOfASecret":     applyRemovesSecretKeys,
		"AVendorTakesOnlyANewPassword":     vendorTakesOnlyANewPassword,
		"EditChangesAnObject":              editChangesAnObject,
		"ARepeatedVendorNamesItsChanges":   repeatedVendorNamesItsChanges,
		"ApplySaysWhatItCannotCheck":       applySaysWhatItCannotCheck,
		"RunSetsTheProxyVariables":         runSetsVariables,
		"CreateUseAndDeleteAToken":         tokenLifecycle,
		"RunForwardHidesTheCredentials":    runForwardHidesCredentials,
		"RunForwardPassesSignalsOn":        runForwardPassesSignals,
		"RunWarnsOfAnOldNode":              runWarnsOfAnOldNode,
		"ForwardNeedsNoPassword":           forwardNeedsNoPassword,
		"InspectTrustsTheGeneratedCA":      inspectTrustsTheCA,
		"DoctorNamesTheCause":              doctorNamesTheCause,
		"SecondUpSaysThatItIsRunning":      secondUp,
		"ErrorsHaveExitCodes":              exitCodes,
		"SecretsAreReadableOnlyByTheOwner": secretsArePrivate,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(demo.in(t))
		})
	}
}

// seesExits waits until the gateway has rotated over exactly the exits of proxies.
func (u *user) seesExits(proxies []proxy, flags ...string) {
	u.t.Helper()
	via, seen := u.epx(append([]string{"url"}, flags...)...), map[string]bool{}
	eventually.Succeeds(u.t, "every exit being used", func() error {
		exit, err := u.exit(via) // The gateway learns of a proxy a moment after the API shows it.
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(proxies, func(p proxy) bool { return p.ExitAddress == exit }) {
			u.t.Fatalf("the site saw %s, which is none of %v", exit, proxies)
		}
		if seen[exit] = true; len(seen) < len(proxies) {
			return fmt.Errorf("the site saw only %v", seen)
		}
		return nil
	})
}

func urlRotates(u *user) {
	proxies := u.ready(3, "--pool", "de")
	u.seesExits(proxies, "--pool", "de", "--socks5")
	session := u.epx("url", "--pool", "de", "--session", "cart")
	first := u.mustExit(session)
	if again := u.mustExit(session); again != first {
		u.t.Errorf("the session moved from %s to %s", first, again)
	}

	u.expect(0, first, "get", "leases")
	u.expect(0, "3/3", "status")
	u.expect(0, "de\n", "__complete", "scale", "pool", "")
}

func importAndDelete(u *user) {
	u.epx("import", u.origin+"/vendor.txt", "--source", "acme")
	u.ready(3, "--attr", "source=acme")
	u.expect(0, "is in cooldown for vendor.example", "ban", "127.0.81.101", "--target", "vendor.example")
	u.expect(0, "acme   ", "get", "sources", "acme")
	u.expect(0, "spec.healthCheck.observeExit: (unset) -> true", "import",
		u.origin+"/vendor.txt", "--source", "acme", "--observe-exit")
	eventually.True(u.t, "the exits being observed", func() bool {
		return !slices.ContainsFunc(u.ready(3, "--attr", "source=acme"), func(p proxy) bool {
			return p.ExitAddress == ""
		})
	})

	u.seesExits(u.ready(3, "--attr", "source=acme"), "--attr", "source=acme")
	u.epx("delete", "source", "acme")
	u.ready(0, "--attr", "source=acme")
	if secrets := u.kubeGet("/api/v1/secrets?labelSelector=crawl.example.com/source"); !strings.Contains(secrets,
		`"items":[]`) {
		u.t.Errorf("Secrets are left: %s", secrets)
	}
}

func banAndUnban(u *user) {
	proxies := u.ready(3, "--pool", "de")
	u.epx("ban", proxies[0].Name, "--target", "https://Shop.example/cart")
	u.epx("ban", proxies[1].ExitAddress, "--target", "shop.example", "--rate-limited", "--for", "1h")
	u.epx("ban", "default/"+proxies[2].Name, "--target", "shop.example")
	u.expect(1, "every available proxy is in cooldown for www.shop.example",
		"doctor", "--pool", "de", "http://www.shop.example/")
	u.expect(0, "Ended 1 cooldown.", "unban", proxies[2].Name, "--target", "shop.example")

	var cooldowns []struct{ Proxy, Target, Result string }
	u.decode(&cooldowns, "get", "cooldowns", "--target", "shop.example")
	want := fmt.Sprintf("[{default/%s shop.example banned} {default/%s shop.example rate_limited}]",
		proxies[0].Name, proxies[1].Name)
	if got := fmt.Sprint(cooldowns); got != want {
		u.t.Errorf("the cooldowns are %s, want %s", got, want)
	}
	u.epx("unban", "--target", "shop.example")
	u.expect(0, "[]", "get", "cooldowns", "--target", "shop.example", "-o", "json")
}

func repeatedSessionBan(u *user) {
	// The site has its own address, so that the cooldown does not affect the other tests.
	const host = "127.0.82.1"
	u.origin = servers.Site(u.t, host+":0", servers.EchoExit)
	via := u.epx("url", "--pool", "de", "--session", "shared")
	banned := u.mustExit(via)
	proxies := u.ready(3, "--pool", "de")

	name := "default/" + proxies[slices.IndexFunc(proxies, func(p proxy) bool { return p.ExitAddress == banned })].Name
	for _, exit := range []string{name, banned, name} {
		u.epx("ban", "--session", "shared", exit)
		eventually.True(u.t, "the session moving", func() bool {
			now, err := u.exit(via)
			return err == nil && now != banned
		})
	}

	var cooldowns []struct{ Proxy string }
	u.decode(&cooldowns, "get", "cooldowns", "--target", host)
	if len(cooldowns) != 1 || cooldowns[0].Proxy != name {
		u.t.Errorf("the cooldowns are %v, want only %s", cooldowns, name)
	}
}

func poolLifecycle(u *user) {
	u.run("", "create", "pool", "fr", "--rotate-after", "1h").reads(u.t, 0, "replaces at most 10 proxies an hour")
	u.ready(1, "--pool", "fr")
	u.expect(1, "already exists", "create", "pool", "fr")
	u.expect(0, "has 2 ready proxies", "scale", "pool", "fr", "--replicas", "2")
	before := u.ready(2, "--pool", "fr")
	u.epx("rotate", "pool", "fr")

	for _, p := range u.ready(2, "--pool", "fr") {
		if slices.ContainsFunc(before, func(old proxy) bool { return old.ExitAddress == p.ExitAddress }) {
			u.t.Errorf("the exit %s was not replaced", p.ExitAddress)
		}
	}

	u.expect(0, "pool fr: spec.replicas: 2 -> (unset)", "scale", "pool", "fr", "--min", "2", "--max", "4")
	u.expect(0, "2..4", "get", "pools", "fr")
	u.expect(4, "there is no pool typo", "delete", "pool", "fr", "typo")
	u.expect(0, "Ready", "get", "pools", "fr")
	u.epx("delete", "pool", "fr")
	u.ready(0, "--pool", "fr")
	if secret := u.kubeGet("/api/v1/namespaces/default/secrets/fr-auth"); !strings.Contains(secret, "NotFound") {
		u.t.Errorf("the pool's Secret is left: %s", secret)
	}
}

func applyChecksFirst(u *user) {
	good := "apiVersion: v1\nkind: Namespace\nmetadata: {name: team}\n" +
		u.epx("create", "pool", "applied", "--dry-run") + "\n---\n"
	for bad, want := range map[string]string{
		"{apiVersion: crawl.example.com/v1alpha1, kind: Proxy, metadata: {name: a}, spec: {providr: x}}":                ".spec.providr",
		"{apiVersion: crawl.example.com/v1alpha1, kind: Proxy, metadata: {name: a}, spec: {provider: x, port: 0}}":      "spec.port",
		"{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {password: 271828}}":                           "quote numbers",
		"{apiVersion: v1, kind: Pod, metadata: {name: a}}":                                                              "kind must be",
		"{apiVersion: crawl.example.com/v1alpha1, kind: Proxy, metadata: {name: a}, spec: {attributes: {country: no}}}": "country: must be a string",
		"password: [271828": "document 4 is not valid YAML",
	} {
		if r := u.run(good+bad, "apply", "-n", "team", "-f", "-"); r.code != 2 ||
			!strings.Contains(r.stderr, want) || strings.Contains(r.stderr, "271828") {
			u.t.Errorf("applying %s: %+v, want the exit code 2 and %q", bad, r, want)
		}
	}

	if r := u.run(strings.Replace(good, "provider: local", "provider: locl", 1), "apply",
		"--dry-run", "-f", "-"); !strings.Contains(r.stderr, "has only local") {
		u.t.Errorf("no warning about an unknown provider: %+v", r)
	}

	u.expect(4, "there is no pool", "get", "pools", "team/applied")
	if r := u.run("\uFEFF"+strings.ReplaceAll(good, "\n", "\r\n"), "apply", "-n", "team", "-f", "-"); r.code != 0 {
		u.t.Fatalf("%+v", r)
	}
	u.seesExits(u.ready(1, "-n", "team"), "-n", "team")
}

func runSetsVariables(u *user) {
	want := u.epx("url", "--session", "run")
	u.expect(7, want+" "+want, "run", "--session", "run", "sh", "-c", `echo $EGRESS_GATEWAY "${HTTP_PROXY%:*}:${EGRESS_GATEWAY##*:}"; exit 7`)
	u.expect(127, "no-such-program", "run", "--", "no-such-program")
	if got := u.epx("run", "printenv", "NODE_USE_ENV_PROXY"); got != "1" {
		u.t.Errorf("NODE_USE_ENV_PROXY is %q", got)
	}

	// No proxy has this attribute, so the gateway rejects whatever reaches it.
	status := func(u *user, address string) result {
		return u.run("", "run", "--attr", "matches=nothing", "curl", "-s", "-o",
			"/dev/null", "-w", "%{http_code}", address)
	}
	if r := status(u, "http://"+u.listen[3]+"/v1/proxies"); r.stdout != "401" || r.stderr != "" {
		u.t.Errorf("the API was not called directly: %+v", r)
	}

	site := strings.Replace(u.origin, "127.0.0.1", "127.0.81.100", 1)
	if r := status(u.in(u.t, "NO_PROXY=*"), site); r.stdout != "503" ||
		!strings.Contains(r.stderr, `ignoring "*" in NO_PROXY`) {
		u.t.Errorf("with NO_PROXY=*, the request did not reach the gateway: %+v", r)
	}
}

func forwardNeedsNoPassword(u *user) {
	cmd := u.command("forward", "--pool", "de", "--session", "browser")
	stdout, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		u.t.Fatal("epx forward did not start", err)
	}

	line, _ := bufio.NewReader(stdout).ReadString('\n')
	via, err := url.Parse(strings.TrimSpace(line))
	if err != nil || via.User != nil {
		u.t.Fatalf("epx forward printed %q", line)
	}

	want := u.mustExit(u.epx("url", "--pool", "de", "--session", "browser"))
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprint(w, strings.Split(r.RemoteAddr, ":")[0], " ", len(body), r.Header.Get("Proxy-Authorization"))
	})
	plain, secure := httptest.NewServer(echo), httptest.NewTLSServer(echo)
	defer plain.Close()
	defer secure.Close()

	client := secure.Client()
	client.Transport.(*http.Transport).Proxy = http.ProxyURL(via)
	for _, site := range []string{plain.URL, plain.URL, secure.URL, secure.URL} {
		res, err := client.Post(site, "text/plain", strings.NewReader(strings.Repeat("x", 200_000)))
		if err != nil {
			u.t.Fatal(err)
		}
		if body, _ := io.ReadAll(res.Body); string(body) != want+" 200000" {
			u.t.Errorf("%s responded with %s %q, want %s and the whole body", site, res.Status, body, want)
		}
	}

	_ = cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil {
		u.t.Errorf("after SIGTERM: %v", err)
	}
}

func doctorNamesTheCause(u *user) {
	u.ready(3, "--pool", "de")
	u.expect(0, "responded with 200 through de-", "doctor", "--pool", "de")
	u.in(u.t, "DISCOVERY_TOKEN=wrong").expect(1, "failed   token      the API rejected the token", "doctor")
	u.expect(1, "none has country=xx; the values are de", "doctor", "--attr", "country=xx")
	u.expect(1, "none has the attribute contry", "doctor", "--attr", "contry=de")
	u.epx("create", "pool", "idle", "--max", "2", "--attr", "idle=yes")
	u.expect(0, "the pool idle, which is scaled to zero", "doctor", "--attr", "idle=yes")

	dead := "http://" + ports.Address(u.t) + "/"
	u.expect(1, "failed   site", "doctor", "--pool", "de", dead)
	u.expect(1, "destination_prohibited", "doctor", "--pool", "de",
		strings.Replace(dead, "http://127.0.0.1", "https://[::1]", 1))
	u.epx("create", "pool", "dead", "--probe-url", dead+"?key=secret", "--no-wait")
	eventually.Succeeds(u.t, "doctor naming the probe URL", func() error {
		r := u.run("", "doctor", "--pool", "dead")
		if r.code != 1 || !strings.Contains(r.stdout, "the probe URL "+dead+" also fails") ||
			strings.Contains(r.stdout, "secret") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

func secondUp(u *user) {
	before := u.processes()["operator"]
	u.expect(1, "already running", "up")
	u.expect(0, "already running", "up", "--detach")
	if after := u.processes()["operator"]; !slices.ContainsFunc(before, func(pid int) bool {
		return slices.Contains(after, pid)
	}) {
		u.t.Errorf("the operator was %v and is %v", before, after)
	}
}

func exitCodes(u *user) {
	u.expect(2, "spec.template.spec.port", "create", "pool", "a", "--port", "70000")
	u.expect(3, "is not reachable", "status", "--api", "http://"+ports.Address(u.t))
	u.in(u.t, "DISCOVERY_TOKEN=wrong").expect(3, "rejected the token", "get", "proxies")
}

func secretsArePrivate(u *user) {
	if info, err := os.Stat(u.dir); err != nil || info.Mode().Perm() != 0o700 {
		u.t.Errorf("the data directory: %v, %v", info, err)
	}

	var env map[string]string
	u.decode(&env, "env")
	gateway, _ := url.Parse(env["EGRESS_GATEWAY"])
	password, _ := gateway.User.Password()
	files, _ := filepath.Glob(u.dir + "/logs/*")
	for _, pids := range u.processes() {
		files = append(files, fmt.Sprintf("/proc/%d/cmdline", pids[0]))
	}

	for _, file := range files {
		if text, _ := os.ReadFile(file); strings.Contains(string(text), env["DISCOVERY_TOKEN"]) ||
			strings.Contains(string(text), password) {
			u.t.Errorf("%s contains a secret", file)
		}
	}

	// Other users of the host can connect to any port, so etcd must have none, and the API server
	// must reject them.
	tcp, _ := os.ReadFile("/proc/net/tcp")
	tcp6, _ := os.ReadFile("/proc/net/tcp6")
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", u.processes()["etcd"][0]))
	for _, fd := range descriptors {
		target, _ := os.Readlink(fd)
		if inode, ok := strings.CutPrefix(strings.TrimSuffix(target, "]"), "socket:["); ok &&
			strings.Contains(string(tcp)+string(tcp6), " "+inode+" ") {
			u.t.Errorf("etcd has the TCP socket %s", inode)
		}
	}

	config := u.kubeConfig()
	config.BearerToken = ""
	if body := get(u.t, config, "/version"); !strings.Contains(body, "Unauthorized") {
		u.t.Errorf("a request without a token got %s", body)
	}
}
