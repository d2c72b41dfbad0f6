package cli

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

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
	servers.Accept(t, servers.Listen(t, publicsite.Address+":5432"), func(c net.Conn) {
		client, _, _ := net.SplitHostPort(c.RemoteAddr().String())
		fmt.Fprintln(c, client)
		c.Close()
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
		"a database":              {script: `epx run $LIST -- bash -c 'cat </dev/tcp/site.test/5432'`, output: publicsite.Address},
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

func TestCatch_NothingGoesDirectlyAfterEpxHasEnded(t *testing.T) {
	r, isInside := newCatchRig(t)
	if !isInside {
		return
	}

	// The client waits until its input ends, and then prints its page and its exit code.
	const client = `trap "" TERM; echo ready; read -r _ <&3; ` + blindCurl + ` -s http://site.test/; echo $?`
	afterEnd := func(arguments string, kill bool, want string) func(*testing.T) {
		return func(t *testing.T) {
			input, release, _ := os.Pipe()
			output, writer, _ := os.Pipe()
			defer output.Close()
			cmd := r.shell(t, `TMPDIR=$HOME exec epx run $LIST `+arguments)
			cmd.Stdout, cmd.ExtraFiles = writer, []*os.File{input}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			input.Close()
			writer.Close()

			lines := bufio.NewReader(output)
			lines.ReadString('\n')
			if kill {
				cmd.Process.Kill()
			}
			cmd.Wait()
			release.Close()
			if got, _ := io.ReadAll(lines); string(got) != want {
				t.Errorf("the client has printed %q, want %q", got, want)
			}
		}
	}

	const cannotConnect = "7\n"
	together(t, map[string]func(*testing.T){
		"SIGKILL":                afterEnd(`-- sh -c '`+client+`'`, true, cannotConnect),
		"a background child":     afterEnd(`-- sh -c '(`+client+`) &'`, false, cannotConnect),
		"the same with the flag": afterEnd(`--allow-direct -- sh -c '(`+client+`) &'`, false, "direct\n0\n"),
	})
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
		"curl calls the API":          {script: teammate + callAPI, output: "200"},
		"the same over plain HTTP":    {script: plain + callAPI, output: "200"},
		"no CA over plain HTTP":       {script: plain + `epx run -- epx ca`, note: "over plain HTTP"},
		"epx inside the run":          {script: teammate + `epx run -- epx url | cut -d@ -f2`, output: "test:3443"},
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
	timing.AtMost(t, "catch_caught_connection", with-without, 300*time.Microsecond)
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
