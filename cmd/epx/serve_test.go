//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestServe_ReloadsSavedFilesAndKeepsTheLastValidOnes(t *testing.T) {
	t.Parallel()
	u, vendor := newUser(t), newListVendor(t, "127.0.75.1", "127.0.75.2")
	u.origin = startSite(t)
	first, _, _ := strings.Cut(vendor.list(), "\n")
	u.write("list.txt", first)
	flags := []string{"--proxies=list.txt", "-f", "crawl.yaml", "--probe-url=" + u.origin, allowLoopback}

	u.write("crawl.yaml", siteWithRule("99"))
	u.expect(2, "crawl.yaml:7: Site shop: spec.rules[0].match.status[0]: ", append([]string{"serve"}, flags...)...)
	file := u.write("crawl.yaml", siteWithRule("418"))
	output := u.serve(flags...)
	u.epx("create", "token", "team")
	session := u.epx("url", "--session=cart")
	exit := u.mustExit(session)
	if status := u.epx("status"); strings.Contains(status, "Needs attention") {
		t.Errorf("a new data directory has the status %s", status)
	}

	u.write("crawl.yaml", siteWithRule("99")+budgetOf("1G"))
	u.write("list.txt", vendor.list()+"not a proxy\n")
	u.awaitText(true, "crawl.yaml:7: Site shop", "status")
	u.awaitText(true, "list.txt: line 3", "status")
	u.expect(0, "InUse", "get", "sites")
	u.expect(0, "There are no budgets", "get", "budgets")
	u.ready(1)

	u.write("crawl.yaml", budgetOf("1G"))
	u.write("list.txt", vendor.list())
	u.awaitFile(output, "1 added, 0 updated, 1 unchanged")
	u.awaitText(true, "Add one with epx create site.", "get", "sites")
	u.awaitText(false, "crawl.yaml", "status")
	u.ready(2)
	if got := u.mustExit(session); got != exit {
		t.Errorf("the session has moved from %s to %s", exit, got)
	}

	u.expect(2, "edit "+file, "edit", "vendor", "acme")
	u.expect(2, "Pools and providers need epx up", "get", "pools")
	u.expect(2, "belongs to epx serve", "create", "provider", "cloud", "--type=hetzner")
	u.expect(0, "responded with 200", "doctor", u.origin)
	u.expect(0, "connected to the operator", "logs")
	consoleShows(u, "/costs", "of 1 GB a month")

	u.epx("down")
	u.expect(3, "start it with epx serve", "status")
	u.expect(1, "belongs to epx serve", "up", "--detach")
	u.expect(0, "Deleted all data.", "down", "--destroy")
	if _, err := os.Stat(u.dir); err == nil {
		t.Error("the data directory is left")
	}
}

func consoleShows(u *user, path string, texts ...string) {
	linkShows(u.t, u.epx("console"), path, texts...)
}

// linkShows opens a console with its link, and waits until a page is current and has the texts.
func linkShows(t *testing.T, link, path string, texts ...string) (page string) {
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	fetch := func(url string) string {
		res, err := browser.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		page, _ := io.ReadAll(res.Body)
		return string(page)
	}
	signedIn, err := browser.Get(link)
	if err != nil {
		t.Fatal(err)
	}
	signedIn.Body.Close()

	home := strings.TrimSuffix(signedIn.Request.URL.String(), "/")
	eventually.Succeeds(t, fmt.Sprint("the console showing ", texts), func() error {
		if page = fetch(home + path); hasAll(page, texts) != nil || strings.Contains(page, "Out of date") {
			return fmt.Errorf("the page is %s", page)
		}
		return nil
	})
	return page
}

func TestServe_WarnsBeforeItDetachesIfNoProxyWorks(t *testing.T) {
	t.Parallel()
	tier.Full(t, "it waits for 20 seconds")
	u, vendor := newUser(t), newListVendor(t, "127.0.75.3")
	list := u.write("list.txt", strings.ReplaceAll(vendor.list(), "first-password", "wrong"))
	r := u.run("",
		append([]string{"serve", "--detach", "--proxies", list, "--probe-url", startSite(t)}, u.listen...)...)
	r.reads(t, 0, "Warning: no proxy has become healthy", "rejected the credentials (407)")
	u.write("list.txt", vendor.list())
	u.ready(1)
}

func TestServe_TheDemoTakesAVendorFromAFile(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.write("crawl.yaml", budgetOf("1G"))
	u.expect(0, "Stop it with", append([]string{"serve", "--demo", "--detach", "-f", "crawl.yaml"}, u.listen...)...)
	var env map[string]string
	u.decode(&env, "env")
	u.origin = env["ORIGIN"]
	u.ready(3)
	u.write("crawl.yaml", u.in(t, "EGRESS_VENDOR_CREDENTIALS=demo:demo-password").epx(
		"create", "vendor", "acme", "--preset=oxylabs", "--endpoint", env["ROTATING_VENDOR"],
		"--price-per-gb=4", "--budget=5/day", "--dry-run", "--show-secrets"))
	u.ready(4)
	u.mustExit(u.epx("url", "--attr=source=acme"))
	u.expect(0, "5/day", "get", "budgets")
	u.expect(0, "127.0.81.1", "run", "--inspect", "--attr=source=list", "--", "curl", "-sS", env["HTTPS_ORIGIN"]+"/")
}

// startLimitingNginx serves HTTPS on 127.0.0.2 with limit_req, and returns its URL and the paths of
// its certificate and its access log. The rate is so low that a crawl exceeds it on a busy machine too.
func startLimitingNginx(u *user) (url, certificate, log string) {
	t, dir := u.t, u.t.TempDir()
	nginx := installed.Need(t, "/usr/sbin/nginx")

	certificate, key, log := filepath.Join(dir,
		"site.crt"), filepath.Join(dir, "site.key"), filepath.Join(dir, "access.log")
	if out, err := exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
		"ec_paramgen_curve:P-256", "-nodes", "-keyout", key, "-out", certificate,
		"-subj", "/CN=site", "-addext", "subjectAltName=IP:127.0.0.2").CombinedOutput(); err != nil {
		t.Fatalf("openssl: %v\n%s", err, out)
	}

	address := strings.Replace(ports.Address(t), "127.0.0.1", "127.0.0.2", 1)
	config := fmt.Sprintf(`daemon off; master_process off; pid %[1]s/pid; events {}
http {
  client_body_temp_path %[1]s; proxy_temp_path %[1]s; fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
  log_format short '$remote_addr $status'; access_log %[2]s short;
  limit_req_zone $binary_remote_addr zone=pages:1m rate=3r/s;
  server {
    listen %[3]s ssl; ssl_certificate %[4]s; ssl_certificate_key %[5]s;
    location / { limit_req zone=pages burst=3 nodelay; empty_gif; }
  }
}`, dir, log, address, certificate, key)

	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), nginx, "-p", dir, "-e", "error.log", "-c", "nginx.conf")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	u.awaitFile(filepath.Join(dir, "pid"), "\n")
	return "https://" + address, certificate, log
}

func TestRunWithAList_GetsEveryPageFromNginxWithNothingButEpx(t *testing.T) {
	t.Parallel()
	u, vendor := newUser(t), newListVendor(t, "127.0.76.1", "127.0.76.2", "127.0.76.3", "127.0.76.4")
	site, certificate, log := startLimitingNginx(u)
	temporary, list := t.TempDir(), filepath.Join(t.TempDir(), "list.txt")
	u.env = []string{"HOME=" + u.home, "PATH=/usr/bin:/bin", "TMPDIR=" + temporary}
	if err := os.WriteFile(list, []byte(vendor.list()), 0o600); err != nil {
		t.Fatal(err)
	}

	r := u.run("", "run", "--proxies", list, "--inspect", "--probe-url", site,
		allowLoopback, "--site-ca-file", certificate, "--",
		"curl", "-sS", "--parallel", "--parallel-immediate", "--parallel-max", "8",
		"-o", "/dev/null", "-w", "%{http_code}\n", site+"/[1-48]")
	if r.code != 0 || strings.Count(r.stdout, "200\n") != 48 ||
		!strings.Contains(r.stderr, "epx: 48 pages, 0 blocked, 0 failed; ") {
		t.Errorf("%+v", r)
	}

	r.reads(t, 0, "epx: 127.0.0.2 ", "(503)")
	u.expect(0, "rejects the client's proxy user name or password", "run",
		"--proxies", list, "--probe-url", startSite(t), "--",
		"sh", "-c", `curl -s -x "http://any:wrong@${https_proxy##*@}" "$0" || true`, site)
	u.expect(0, "a certificate from a private authority needs --site-ca-file", "run", "--proxies",
		list, "--inspect", "--probe-url", startSite(t), allowLoopback, "--", "curl", "-s", site)

	seen, _ := os.ReadFile(log)
	if strings.Count(string(seen), "127.0.76.") != strings.Count(string(seen), "\n") ||
		!strings.Contains(string(seen), " 503\n") {
		t.Errorf("nginx has seen another address than those of the proxies, or has limited nothing:\n%s", seen)
	}

	for _, dir := range []string{u.home, temporary} {
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%v is left in %s", left, dir)
		}
	}
}

func TestRunWithAList_HidesItsSecretsAndSumsUp(t *testing.T) {
	t.Parallel()
	u, vendor, site := newUser(t), newListVendor(t, "127.0.77.1"), startSite(t)
	u.env = append(u.env, "EGRESS_LIST_URL="+vendor.url, "EGRESS_LIST_AUTHORIZATION=Token "+listToken)
	run := []string{"run", "--proxies=env", "--probe-url=" + site, allowLoopback}
	file := u.write("budget.yaml", strings.Replace(budgetOf("1G"), "principals: [team], ", "", 1))
	const script = `env; curl -s "$0"; echo; curl -s -o /dev/null -w '%{http_code} ' -x "${EGRESS_GATEWAY##*@}" "$0"; curl -s -o /dev/null -w '%{http_code}' "$EGRESS_API/v1/proxies"; exit 7`
	r := u.run("", append(run, "-f", file, "--price-per-gb=4", "--", "sh", "-c", script, site)...)
	if r.code != 7 || strings.Contains(r.stdout+r.stderr, listToken) ||
		!strings.HasSuffix(r.stdout, "127.0.77.1\n407 401") {
		t.Errorf("%+v", r)
	}

	for _, want := range []string{
		"epx: 1 connection, 0 failed; ", " at a cost of 0.0000", "the budget traffic has spent", "without --inspect",
	} {
		if !strings.Contains(r.stderr, want) {
			t.Errorf("the summary %q lacks %q", r.stderr, want)
		}
	}

	u.expect(0, "127.0.77.1",
		append(run, "--forward", "--", "sh", "-c", `case $http_proxy in *@*) exit 1; esac; curl -s "$0"`, site)...)
	byName := u.write("local.txt", strings.ReplaceAll(newListVendor(t, "127.0.0.1").list(), "127.0.0.1", "localhost"))
	u.expect(0, "127.0.0.1", "run", "--proxies", byName, "--probe-url="+site, allowLoopback, "--", "curl", "-fsS", site)
	u.expect(0, "ended without using the gateway", append(run, "--", "true")...)
	r = u.run("", "run", "--proxies=env", "--probe-url="+site, "--", "curl", "-s", site)
	r.reads(t, 0, "epx: no request has reached a proxy", "destination_prohibited, such as one for 127.0.0.2; your own service")
	u.expect(2, "did you mean 127.0.0.2/32", append(run, "--allow-destinations=127.0.0.2", "--", "true")...)
	u.expect(2, "the command to run is missing", run...)
	u.expect(2, "--proxies can be given only once", append(run, "--proxies=other.txt", "--", "true")...)
	u.expect(2, "belongs after --proxies", "run", "-f", u.write("list.txt", vendor.list()), "--", "true")
	u.expect(0, "epx: 12 recent responses had the status 418",
		append(run, "--inspect", "--", "curl", "-s", site+"/teapot?[1-12]")...)
	u.expect(0, "epx: at least 100 recent responses had the status 418",
		append(run, "--inspect", "--", "curl", "-s", site+"/teapot?[1-130]")...)
	u.expect(127, "not found", append(run, "--", "no-such-crawler")...)
	u.expect(2, "--as does not apply", append(run, "--as=team", "--", "true")...)
	u.expect(2, "no proxy has the attributes", append(run, "--attr=plan=gold", "--", "true")...)
	u.expect(2, "--probe-url applies only together with --proxies", "run", "--probe-url="+site, "--", "true")
	u.expect(2, "list.txt: line 2", "run", "--proxies",
		u.write("list.txt", vendor.list()+"not a proxy\n"), "--", "true")
}

func TestRunWithAList_ExitsWith3IfNoProxyWorks(t *testing.T) {
	t.Parallel()
	tier.Full(t, "it waits for 20 seconds")
	u, vendor := newUser(t), newListVendor(t, "127.0.78.1", "127.0.78.2")
	list := u.write("list.txt", strings.ReplaceAll(vendor.list(), "first-password", "wrong"))
	r := u.run("", "run", "--proxies", list, "--probe-url", startSite(t), "--", "echo", "started")
	if r.code != 3 || r.stdout != "" || !strings.Contains(r.stderr, "2 of 2 failed like this") ||
		!strings.Contains(r.stderr, "407") || strings.Contains(r.stderr, "--probe-url") {
		t.Errorf("%+v", r)
	}
}

func TestRunWithAList_AdvisesAnotherProbeURLIfThatFails(t *testing.T) {
	t.Parallel()
	tier.Full(t, "it waits for 20 seconds")
	u, vendor := newUser(t), newListVendor(t, "127.0.78.3")
	u.expect(3, "choose another with --probe-url", "run", "--proxies",
		u.write("list.txt", vendor.list()), "--probe-url=http://127.0.0.2:1/", "--", "true")
}

func TestRunWithAList_AdvisesACAFileForAPrivateProbeURL(t *testing.T) {
	t.Parallel()
	tier.Full(t, "it waits for 20 seconds")
	u, vendor := newUser(t), newListVendor(t, "127.0.78.8")
	site, _, _ := startLimitingNginx(u)
	u.expect(3, "pass --site-ca-file", "run", "--proxies",
		u.write("list.txt", vendor.list()), "--probe-url", site, "--", "true")
}

func TestRunWithAList_NamesTheFailingProxiesInItsSummary(t *testing.T) {
	t.Parallel()
	u, vendor := newUser(t), newListVendor(t, "127.0.78.4", "127.0.78.5", "127.0.78.6")
	site := startSite(t)
	list := u.write("list.txt", strings.Replace(vendor.list(), "first-password", "wrong", 2))
	r := u.run("", "run", "--proxies", list, "--probe-url", site, allowLoopback, "--", "curl", "-fsS", site)
	r.reads(t, 0, "epx: 2 of 3 proxies failed the last health check, 2 of them like this: 127.0.",
		"rejected the credentials (407)")
}

func TestRunWithAList_WarnsWhileAllProxiesFail(t *testing.T) {
	t.Parallel()
	tier.Full(t, "it waits for two probes")
	u, vendor := newUser(t), newListVendor(t, "127.0.78.9")
	output, err := os.Create(filepath.Join(u.home, "run.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()

	cmd := u.command("run", "--proxies", u.write("list.txt", vendor.list()), "--probe-url",
		startSite(t), "--probe-interval=5s", "--", "sh", "-c", "echo crawling; cat")
	cmd.Stdout, cmd.Stderr = output, output
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer input.Close()

	u.awaitFile(output.Name(), "crawling")
	vendor.change(func() { vendor.password = "second-password" })
	u.awaitFile(output.Name(), "epx: no proxy passes its health check")
	vendor.change(func() { vendor.password = "first-password" })
	u.awaitFile(output.Name(), "epx: a proxy passes its health check again")
}

func TestRunWithAList_TerminatesItsCommandOnceIfItIsKilled(t *testing.T) {
	t.Parallel()
	u, vendor := newUser(t), newListVendor(t, "127.0.78.7")

	// epx relays SIGUSR1 only once it has finished starting the command. The shell never blocks, so
	// that it can tell two quick signals apart.
	const script = findEpx + `trap 'echo ready' USR1; trap 'echo terminated; ending=1' TERM; kill -s USR1 $epx
while [ -e "$0" ] && { [ -z "$ending" ] || kill -0 $epx; }; do :; done`
	list := u.write("list.txt", vendor.list())
	cmd := u.in(t, "TMPDIR="+t.TempDir()).command("run", "--proxies", list,
		"--probe-url", startSite(t), "--", "sh", "-c", script, list)
	stdout, commandsEnd, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer stdout.Close()

	cmd.Stdout = commandsEnd
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	commandsEnd.Close()
	_ = stdout.SetReadDeadline(time.Now().Add(2 * time.Minute))
	output := bufio.NewReader(stdout)
	_, _ = output.ReadString('\n')
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	if rest, _ := io.ReadAll(output); string(rest) != "terminated\n" {
		t.Errorf("the command has printed %q, want one line from its handler for SIGTERM", rest)
	}
}

func TestServe_DoctorTrustsTheSiteCAOfTheInstallation(t *testing.T) {
	t.Parallel()
	u, vendor := newUser(t), newListVendor(t, "127.0.76.5")
	site, certificate, _ := startLimitingNginx(u)
	u.serve("--proxies", u.write("list.txt", vendor.list()), "--probe-url",
		startSite(t), allowLoopback, "--site-ca-file", certificate)
	eventually.True(t, "doctor gets a response from the site", func() bool {
		return strings.Contains(u.run("", "doctor", site).stdout, " responded with ")
	})
}
