package cli

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/publicsite"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

// blindCurl ignores the proxy variables.
const blindCurl = `curl -q -sS --noproxy \*`

// catchCase is a script with its output, and a part of its notes.
type catchCase struct{ script, output, note string }

func (r catchRig) expectAll(t *testing.T, cases map[string]catchCase) {
	tests := map[string]func(*testing.T){}
	for name, c := range cases {
		tests[name] = func(t *testing.T) { r.expect(t, c.script, c.output, c.note) }
	}
	together(t, tests)
}

func TestCatch_TheSiteSeesNoDirectRequest(t *testing.T) {
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}

	const clients = blindCurl + ` https://site.test/ http://site.test/ https://` + publicsite.Address + `/ &&
		` + blindCurl + ` --resolve "site.test:443:[` + publicsite.Address6 + `]" https://site.test/ &&
		program get https://site.test/ && program get-under-signals http://site.test/ && program udp 443 80`
	const pages = "proxied proxied proxied proxied proxied proxied <nil> false true"
	run := func(user string) catchCase {
		return catchCase{user + ` epx run $LIST --inspect -- sh -c '` + clients + `'`, pages, "85 pages"}
	}

	dropsRoot := ` epx run $LIST --inspect -- ` + asNobody + ` program get https://site.test/`
	r.expectAll(t, map[string]catchCase{
		"root":                       run(asRoot),
		"an ordinary user":           run(asNobody),
		"Docker":                     run(asInDocker),
		"a command that drops root":  {script: "umask 077;" + dropsRoot, output: "proxied"},
		"dropping root in Docker":    {script: asInDocker + dropsRoot, output: "proxied"},
		"without inspection":         {script: `epx run $LIST -- ` + blindCurl + ` https://site.test/`, output: "proxied"},
		"behind a local port":        {script: `epx run $LIST --forward -- program get http://site.test/`, output: "proxied"},
		"a client like Netty's":      {script: asNobody + ` epx run $LIST -- program register-first`, output: "proxied"},
		"a star in NO_PROXY":         {script: `NO_PROXY=\* epx run $LIST -- program get http://site.test/`, output: "proxied"},
		"a request that has no name": {script: `epx run $LIST -- ` + blindCurl + ` -0 -H Host: http://site.test/`, output: "proxied"},
		"other ports": {
			script: `epx run $LIST --inspect -- program get http://site.test:8080/ https://site.test:8443/ http://site.test:9080/`,
			output: "proxied proxied proxied",
		},
		"a Pod under containerd 1.6": {
			script: asNobody + ` program under-filter refuse pidfd_getfd,process_vm_readv epx run $LIST -- program get http://site.test/`,
			output: "proxied",
		},
		"a service of systemd": {
			script: `program under-filter kill pidfd_getfd,sched_setattr epx run $LIST -- program get http://site.test/`, output: "proxied",
		},
		"a port that the proxy refuses": {
			`epx run $LIST --inspect --wait 1s --max-lost 0 -- sh -c '` + blindCurl + ` -f https://site.test/ https://site.test:9443/; true'; echo $?`,
			"proxied 5", "1 URL is lost",
		},
		"a client that lacks the CA": {
			`epx run $LIST --inspect -- ` + blindCurl + ` --cacert site.crt https://site.test/; echo $?`,
			"60", "the client seems to reject the gateway's certificate",
		},
	})
	if direct := r.Paths("direct"); len(direct) > 0 {
		t.Errorf("these requests have come directly: %q", direct)
	}
}

func TestCatch_LeavesOtherConnectionsAlone(t *testing.T) {
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}

	// Like a database, this server speaks first.
	for _, port := range []string{":21", ":5432", ":40000"} {
		servers.Accept(t, servers.Listen(t, publicsite.Address+port), func(c net.Conn) {
			client, _, _ := net.SplitHostPort(c.RemoteAddr().String())
			fmt.Fprintln(c, client)
			c.Close()
		})
	}
	const serviceOnGKE = "34.118.230.5"
	r.expect(t, "ip address add "+serviceOnGKE+" dev lo", "")
	servers.Site(t, serviceOnGKE+":80", servers.EchoExit)
	servers.Proxy(t, servers.Listen(t, publicsite.SpareAddress+":8080"), forwardproxy.Config{
		SOCKS5: true, Dial: new(net.Dialer).DialContext,
	})
	servers.Site(t, "127.0.0.1:80", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "local") })
	servers.Site(t, publicsite.SpareAddress+":80", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			w.WriteHeader(http.StatusTeapot)
		}
		fmt.Fprintln(w, "own proxy for", servers.ExitOf(r))
	})

	const (
		own      = "own proxy for " + publicsite.SpareAddress
		ownProxy = ` sh -c 'curl -q -s -x user:password@` + publicsite.SpareAddress + `:80 http://site.test/;
			curl -q -s -w %{http_connect} -x ` + publicsite.SpareAddress + `:80 https://site.test/'`
		bothSites = ` epx run $LIST --inspect -- program get https://own.test/ http://own.test/ https://site.test/`
	)
	r.expectAll(t, map[string]catchCase{
		"a database beside a site": {
			`epx run $LIST -- bash -c '` + blindCurl + ` http://site.test/; cat </dev/tcp/site.test/5432'`,
			"proxied " + publicsite.Address, "directly from this host's address to " + publicsite.Address + ":5432 (bash)",
		},
		"FTP beside a site": {
			script: `epx run $LIST -- bash -c '` + blindCurl + ` http://site.test/; cat </dev/tcp/site.test/21; cat </dev/tcp/site.test/40000'`,
			output: "proxied " + publicsite.Address + " " + publicsite.Address,
		},
		"another port of an unknown host": {
			script: `epx run $LIST --summary-file ports.json -- ` + blindCurl + ` http://site.test:9080/; grep -o '"directConnections[^]]*' ports.json`,
			output: `direct "directConnections":[{"address":"` + publicsite.Address + `:9080","program":"curl"}`,
		},
		"a client that fails over": {
			script: `epx run $LIST -- ` + blindCurl + ` --resolve db.test:9080:` + publicsite.SpareAddress + `,` + publicsite.Address + ` http://db.test:9080/`,
			output: "direct",
		},
		"a Service on GKE": {script: `epx run $LIST -- program get http://` + serviceOnGKE + `/`, output: serviceOnGKE},
		"an own proxy on port 8080": {
			script: `epx run $LIST --inspect -- sh -c 'for proxy in http:// http://a:b@ socks5h://a:b@; do
				curl -q -sS -x "$proxy"` + publicsite.SpareAddress + `:8080 --cacert site.crt http://site.test/ https://site.test/; done'`,
			output: "direct direct direct direct direct direct",
		},
		"a nested run's proxy on port 8080": {
			script: `epx run $LIST --summary-file outer.json -- epx run --proxy ` + publicsite.SpareAddress + `:8080 --probe-url http://site.test/ -- \
				program get http://site.test/; grep -c directConnections outer.json`,
			output: "direct 0",
		},
		"a service of systemd 252": {
			`program under-filter kill pidfd_getfd,seccomp epx run $LIST -- curl -q -sS http://site.test/`,
			"proxied", "cannot catch connections that bypass the proxy variables, because the system forbids",
		},
		"WSL2 and the variables of epx env": {
			`EGRESS_GATEWAY=http://127.0.0.1:3180 program under-filter listen acct epx run $LIST -- curl -q -sS http://site.test/`,
			"proxied", "cannot catch connections that bypass the proxy variables, because another program",
		},
		"loopback":                {script: `epx run $LIST -- program get http://127.0.0.1/`, output: "local"},
		"a name in NO_PROXY":      {script: `no_proxy=.own.test` + bothSites, output: "direct direct proxied"},
		"a range in NO_PROXY":     {script: `NO_PROXY=203.0.113.0/24` + bothSites, output: "direct direct direct"},
		"--allow-direct":          {script: `epx run $LIST --allow-direct -- program get http://site.test/`, output: "direct"},
		"an own proxy on port 80": {script: `epx run $LIST --inspect --` + ownProxy, output: own + " 418"},
		"the same with the flag":  {script: `epx run $LIST --inspect --allow-direct --` + ownProxy, output: own + " 418"},
		"NO_PROXY in a script": {
			script: `epx run $LIST -- env NO_PROXY=own.test program get http://own.test/ http://site.test/`, output: "direct proxied",
		},
		"a nested run counts its own pages": {
			script: `epx run $LIST --inspect -- epx run $LIST --inspect --min-pages 2 -- sh -c 'curl -q -sS https://site.test/; program get https://site.test/'; echo $?`,
			output: "proxied proxied 0",
		},
		"a system that cannot catch": {
			`unshare --pid --fork epx run $LIST -- sh -c 'curl -q -sS http://site.test/; program get http://site.test/'`,
			"proxied direct", "cannot catch connections that bypass the proxy variables, because /proc",
		},
	})
}

func TestCatch_ACommandThatGainsPrivilegesNeedsTheFlag(t *testing.T) {
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}

	// Like sudo, this program is setuid. It is on a file system that only this test sees.
	if err := os.Mkdir(r.Dir+"/bin", 0o755); err != nil || unix.Mount("", r.Dir+"/bin", "tmpfs", 0, "mode=755") != nil {
		t.Fatal("cannot mount a tmpfs", err)
	}
	t.Cleanup(func() { unix.Unmount(r.Dir+"/bin", unix.MNT_DETACH) })
	r.expect(t, `cp "$(which id)" bin/sudo && chmod u+s bin/sudo && cp "$(which id)" bin/snap && ln -s snap bin/chromium`, "")

	const needsRoot = ` -- sh -c 'test $(bin/sudo -u) = 0'; echo $?`
	r.expectAll(t, map[string]catchCase{
		"in a script":         {asNobody + ` epx run $LIST` + needsRoot, "1", "pass --allow-direct"},
		"with the flag":       {script: asNobody + ` epx run $LIST --allow-direct` + needsRoot, output: "0"},
		"under a root's epx":  {script: `epx run $LIST -- ` + asNobody + needsRoot, output: "0"},
		"as the command":      {asNobody + ` epx run $LIST -- bin/sudo -u`, "0", "because the command is setuid"},
		"a snap is left, too": {`epx run $LIST -- bin/chromium -u`, "0", "because the command is a snap"},
	})

	for _, client := range []string{"curl -q -s", blindCurl} {
		if notes := r.expect(t, `epx run $LIST -- sh -c '`+client+` http://site.test/; exit 1'`, "proxied"); strings.Contains(notes, "--allow-direct") {
			t.Errorf("after a request of %s, epx has noted: %s", client, notes)
		}
	}
}

func TestCatch_NamesAProcessThatItCannotSee(t *testing.T) {
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}

	posted := make(chan string, 1)
	chat := servers.Site(t, servers.AnyPort, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		posted <- string(body)
	})
	r.expect(t, asInDocker+` epx run $LIST --summary-file summary.json --notify-url `+chat+` -- program drop-root-and-get http://site.test/
		echo $?; grep -o '"uncaughtProcesses[^,]*' summary.json; grep -c SYS_PTRACE summary.json`,
		`direct 0 "uncaughtProcesses":[{"name":"epx" 1`)
	if text := eventually.Receive(t, "the notification", posted); !regexp.MustCompile(`has succeeded.* epx \(process.*SYS_PTRACE`).MatchString(text) {
		t.Errorf("the notification is %s", text)
	}
}

func TestRun_ItsOwnProcessesNeedNoPassword(t *testing.T) {
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}
	r.serve(t, "")

	test := func(flags string) func(*testing.T) {
		return func(t *testing.T) {
			// Like a browser, the client takes only the address. The last one sends its credentials only
			// when asked, and has added an attribute that no proxy has.
			const clients = `curl -q -sS -x "${all_proxy##*@}" http://site.test/ http://site.test/ https://site.test/
				` + asNobody + ` curl -q -sS -x "${https_proxy##*@}" https://site.test/
				curl -q -sS -o /dev/null -w "%{http_code}\n" -x "http://any:wrong@${http_proxy##*@}" http://site.test/
				curl -q -sS -o /dev/null -w "%{http_code}\n" --proxy-anyauth -x "$(echo "$EGRESS_GATEWAY" | sed "s/:/,wait=0,plan=none:/2")" http://site.test/
				echo "$http_proxy"; read -r _ || true`
			cmd := r.shell(t, `exec epx run `+flags+` --inspect -- sh -c '`+clients+`'`)
			cmd.Stderr = t.Output()
			input, _ := cmd.StdinPipe()
			output, _ := cmd.StdoutPipe()
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer cmd.Wait()
			defer input.Close()

			var got [7]string
			fmt.Fscan(output, &got[0], &got[1], &got[2], &got[3], &got[4], &got[5], &got[6])
			if results := strings.Join(got[:6], " "); results != "proxied proxied proxied proxied 403 503" {
				t.Errorf("the clients have got %s", results)
			}

			_, address, _ := strings.Cut(got[6], "@")
			stranger := asNobody + ` curl -q -sS -o /dev/null -w %{http_code} http://site.test/ -x `
			r.expect(t, stranger+address, "407")
			r.expect(t, stranger+"'"+got[6]+"'", "200")
		}
	}
	together(t, map[string]func(*testing.T){"its own gateway": test("$LIST"), "a shared gateway": test("--data-dir data")})
}

// serve starts epx serve with its data in the rig's directory, and returns once its proxy works.
func (r catchRig) serve(t *testing.T, flags string) {
	cmd := r.shell(t, `exec epx serve --data-dir data $LIST `+flags)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	eventually.True(t, "the proxy of epx serve works", func() bool {
		out, _ := r.shell(t, `epx get proxies --data-dir data -o json`).Output()
		return strings.Contains(string(out), `"healthy": true`)
	})
}

func TestRun_OnASharedGatewayOnlyTheAPIIsReachedDirectly(t *testing.T) {
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}
	r.serve(t, "--public-host test --api-listen 0.0.0.0:8090")
	servers.Site(t, "127.0.0.1:8050", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "helper ") })

	const (
		teammate = `eval "$(epx env --data-dir data --as mate)"; `
		// No proxy has this attribute, so the gateway rejects whatever reaches it.
		callAPI = `epx run --attr matches=nothing -- sh -c 'curl -q -sS -o /dev/null -w %{http_code} -H "Authorization: Bearer $DISCOVERY_TOKEN" $EGRESS_API/v1/proxies'`
		plain   = teammate + `export EGRESS_API=http://test:8090; `
	)
	r.expect(t, `epx create token mate --data-dir data >/dev/null`, "")
	eventually.True(t, "the token works", func() bool { return r.shell(t, teammate+`epx get proxies`).Run() == nil })
	r.expectAll(t, map[string]catchCase{
		"a site below the API's name": {script: teammate + `epx run --allow-direct -- curl -q -sS http://site.test/`, output: "proxied"},
		"a caught connection":         {script: teammate + `epx run -- program get http://site.test/`, output: "proxied"},
		"a helper on this host": {
			script: teammate + `EGRESS_API=http://` + publicsite.Address + `:8090 epx run -- curl -q -sS http://localhost:8050/ http://127.0.0.1:8050/`,
			output: "helper helper",
		},
		"curl calls the API":       {script: teammate + callAPI, output: "200"},
		"the same over plain HTTP": {script: plain + callAPI, output: "200"},
		"no CA over plain HTTP":    {script: plain + `epx run -- epx ca`, note: "over plain HTTP"},
		"epx inside the run":       {script: teammate + `epx run -- epx url | cut -d@ -f2`, output: "test:3443"},
		"a rejected connection": {
			teammate + `epx run --attr matches=nothing -- ` + blindCurl + ` -w %{http_code} http://site.test/`,
			"503", "the connection to site.test:80 has failed: the gateway responded with 503 no_match",
		},
		"a dropped user reads the CA": {
			script: `epx run --data-dir data --inspect -- ` + asNobody + ` curl -q -sS https://site.test/`, output: "proxied",
		},
		"no secret of the list": {
			script: `EGRESS_LIST_URL=x EGRESS_VENDOR_CREDENTIALS=x epx run --data-dir data --as mate -- sh -c 'echo "($EGRESS_LIST_URL$EGRESS_VENDOR_CREDENTIALS)"'`,
			output: "()",
		},
	})
}

func TestRun_AsTheFirstProcessReapsOrphansAndPassesSignalsOn(t *testing.T) {
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}

	// The orphan has an entry in /proc until it is reaped.
	const script = `orphan=$(true & echo $!); for i in $(seq 3000); do test -e /proc/$orphan || break; sleep 0.01; done
		test -e /proc/$orphan || echo reaped
		program get http://site.test/
		trap "kill \$!; exit 9" TERM; sleep 60 & kill 1; wait`
	r.expect(t, `unshare --pid --fork --mount-proc epx run $LIST -- sh -c '`+script+`'; echo $?`, "reaped proxied 9")
}

func TestCatch_AddsLittleTime(t *testing.T) {
	if !timing.Benchmarking() {
		t.Skip("only make bench runs this")
	}
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}

	caught, free := r.startTimer(t, ""), r.startTimer(t, "--allow-direct")
	// The two runs take turns, so that a busy moment slows both.
	medians := func(caughtWay, freeWay int) (with, without time.Duration) {
		var a, b []time.Duration
		for range 1000 {
			a, b = append(a, caught(caughtWay)), append(b, free(freeWay))
		}
		slices.Sort(a)
		slices.Sort(b)
		t.Logf("%s with catching, and %s without", a[len(a)/2], b[len(b)/2])
		return a[len(a)/2], b[len(b)/2]
	}

	with, without := medians(ignoringVariables, obeyingVariables)
	fmt.Printf("bench catch_caught_connection_added_ms %.2f\n", (with-without).Seconds()*1000)
	with, without = medians(obeyingVariables, obeyingVariables)
	timing.AtMost(t, "catch_obeying_connection", with-without, 300*time.Microsecond)
	with, without = medians(onOpenConnection, onOpenConnection)
	timing.AtMost(t, "catch_obeying_request", with, without+without/20) // The rest is noise.
}

// startTimer starts a run, and returns a function that times an inspected HTTPS page in it.
func (r catchRig) startTimer(t *testing.T, flag string) func(way int) time.Duration {
	cmd := r.shell(t, `exec epx run $LIST --inspect `+flag+` -- program time https://site.test/`)
	cmd.Cancel = nil // It ends with its input.
	ways, _ := cmd.StdinPipe()
	output, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ways.Close()
		cmd.Wait()
	})

	times := bufio.NewReader(output)
	return func(way int) (took time.Duration) {
		fmt.Fprintln(ways, way)
		if _, err := fmt.Fscanln(times, &took); err != nil {
			t.Fatal(err)
		}
		return took
	}
}
