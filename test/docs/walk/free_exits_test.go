package walk

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// TestFreeExits follows free-exits.md on the machines that testdata/free-exits.sh simulates. The
// test's own network namespace acts as their internet.
func TestFreeExits(t *testing.T) {
	if os.Getenv("WALK") != "1" {
		t.Skip("WALK is not 1: make test-docs follows the pages")
	}
	require(t, "curl", "nft", "ssh", "/usr/sbin/sshd")
	if !isolated.Inside() {
		isolated.Rerun(t)
		return
	}

	const page = "docs/guides/free-exits.md"
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	steps, err := stepsOf(filepath.Join(root, page))
	if err != nil || len(steps) != 6 {
		t.Fatalf("%d steps: %v", len(steps), err)
	}

	dir := t.TempDir()
	env := append(environment(t, filepath.Join(root, "bin")), "HOME="+dir, "XDG_CACHE_HOME="+dir, "ip_url=http://ip.example/", "page=http://shop.example/")

	// run returns the output, and the addresses that the sites have put into it.
	run := func(sh *shell, command string) (output, addresses string) {
		t.Helper()
		lines, err := sh.runFor(t.Context(), command, commandTimeout)
		output = strings.Join(lines, "\n")
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, output)
		}
		return output, strings.Join(regexp.MustCompile(`(?m)^(11\.9\.0\.\d+|2a00:9::2|2001:db8:1::\d)$`).FindAllString(output, -1), " ")
	}

	want := func(sh *shell, command, pattern string) {
		t.Helper()
		if output, addresses := run(sh, command); !regexp.MustCompile("^(" + pattern + ")$").MatchString(addresses) {
			t.Errorf("%s: the exits are %q, want %q\n%s", command, addresses, pattern, output)
		}
	}

	on := func(machine string) *shell {
		sh := newShell(t, dir, env)
		fmt.Fprintln(sh.in, "exec ip netns exec", machine, "bash -o pipefail")
		run(sh, `sudo() { "$@"; }`)
		return sh
	}

	run(newShell(t, dir, env), "bash "+filepath.Join(root, "test/docs/walk/testdata/free-exits.sh"))

	serveEchoSites(t)
	host, server, home := on("host"), on("server"), on("home")
	const sshd = `/usr/sbin/sshd -D -h "$PWD/.ssh/id_ed25519" -o StrictModes=no -o PidFile=none -o AuthorizedKeysFile="$PWD/.ssh/id_ed25519.pub" -o "Subsystem sftp internal-sftp"`
	const listening = `; until ss -Hltn | grep -q ':22 '; do :; done`
	run(server, "{ "+sshd+" -f /dev/null & }"+listening)
	run(on("vendor"), "egress-proxy --listen 11.9.0.4:7777 --auth-file acme.txt &")

	want(host, steps[0].command, "(11.9.0.2|2a00:9::2) 11.9.0.4")
	want(host, steps[1].command, `11.9.0.2|2a00:9::2|2001:db8:1::\d`)
	const crawl = `epx run --proxies exits.txt -f vendor.yaml --probe-url "$ip_url" -- curl -fsS `
	want(host, crawl+`"$ip_url?[1-20]" | sort -u`, `.*2001:db8:1::\d.*`)
	for _, tunnel := range []string{"", "--proxytunnel -H 'Connection: close' "} {
		want(host, crawl+tunnel+`"http://only4.example/[1-60]" | grep -c '^11.9.0.2$' | grep -x 60`, "")
	}

	want(host, steps[2].command, "11.9.0.3")
	run(host, "kill $!")
	run(server, "while ss -Hltn | grep -q ':8002 '; do :; done")
	run(host, steps[3].command)

	run(host, "{ "+sshd+" -f sshd_config & }"+listening)
	run(home, steps[4].command)
	want(host, steps[5].command, "11.9.0.5")
	run(host, "curl -s -x 127.0.0.1:8003 http://192.168.1.1/ | grep 'refused by policy'")
	run(home, "! ssh tunnel@crawler.example true")
	fmt.Printf("proved: %d blocks of %s, followed word for word\n", len(steps), page)
}

// serveEchoSites starts sites that respond with the caller's address. shop.example blocks the
// crawler's host.
func serveEchoSites(t *testing.T) {
	servers.Site(t, ":80", func(w http.ResponseWriter, r *http.Request) {
		caller := servers.ExitOf(r)
		if r.Host == "shop.example" && caller == "11.9.0.2" {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprintln(w, caller)
	})
}
