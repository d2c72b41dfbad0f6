//go:build linux

package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// runOwner is a user with a list of one proxy.
type runOwner struct {
	*user
	// runArgs are the arguments of epx run before its command.
	runArgs []string
	// records is the directory with the records of this user's runs.
	records string
}

func newRunOwner(t *testing.T) runOwner {
	u := newUser(t)
	u.origin = startSite(t)
	list := u.write("list.txt", newListVendor(t, "127.0.0.1").list())
	return runOwner{
		user:    u,
		runArgs: []string{"run", "--proxies", list, "--inspect", "--probe-url", u.origin, allowLoopback},
		records: filepath.Join(u.home, ".local/state/epx-runs"),
	}
}

// liveRun is an epx run whose command has fetched one page, and waits for its input to end.
type liveRun struct {
	cmd   *exec.Cmd
	input io.Closer
	// pid is that of epx.
	pid string
	// api and token are what the command has got in its environment.
	api, token string
}

func (u runOwner) startRun(page string, flags ...string) *liveRun {
	u.t.Helper()
	const script = `curl -s -o /dev/null "$0"; echo "$EGRESS_API $DISCOVERY_TOKEN"; cat`
	r := &liveRun{cmd: u.command(slices.Concat(u.runArgs, flags, []string{"--", "sh", "-c", script, u.origin + page})...)}
	r.cmd.Stderr = u.t.Output()
	r.input, _ = r.cmd.StdinPipe()
	out, _ := r.cmd.StdoutPipe()
	if err := r.cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(r.end)

	r.pid = strconv.Itoa(r.cmd.Process.Pid)
	if _, err := fmt.Fscanln(out, &r.api, &r.token); err != nil {
		u.t.Fatal(err)
	}
	return r
}

func (r *liveRun) end() {
	r.input.Close()
	r.cmd.Wait()
}

// failsInTerminal checks that a command finds no installation, although it has a terminal.
func (u *user) failsInTerminal(text string, args ...string) {
	u.t.Helper()
	term := u.inTerminal(120, 24, args...)
	term.prints(text)
	term.endsWith("exit status 3")
}

func TestRunFlag_ReachesTheChosenRunOfTheSameUser(t *testing.T) {
	t.Parallel()
	u := newRunOwner(t)
	u.expect(3, "you have no running epx run", "status", "--run")
	before := u.run("", "status")

	first := u.startRun("/first", "--namespace", "shop")
	u.in(t, "EGRESS_API="+first.api, "DISCOVERY_TOKEN="+first.token).epx("ban", "127.0.0.1", "--target=127.0.0.2")
	u.awaitText(true, "/first", "requests", "--run")
	u.awaitText(true, "127.0.0.2", "top", "--run")
	u.awaitText(true, "Cooldowns   1", "status", "--run")
	u.in(t, "EGRESS_API="+u.origin, "DISCOVERY_TOKEN=other", "EPX_DATA_DIR="+u.dir).
		expect(0, first.api+" (epx run with the PID "+first.pid+")", "status", "--run")

	for _, args := range [][]string{{"status"}, {"top"}, {"console"}, {"requests"}, {"unban", "--target=127.0.0.2"}} {
		want := result{"", before.stderr + "To reach your epx run of sh, add --run.\n", before.code}
		if got := u.run("", args...); got != want {
			t.Errorf("epx %q: %+v, want %+v", args, got, want)
		}
	}
	u.expect(3, "found neither", "run", "--", "true")
	newUser(t).expect(3, "you have no running epx run", "status", "--run")

	second := u.startRun("/second")
	u.awaitText(true, "/second", "requests", "--run="+second.pid)
	u.awaitText(false, "/second", "requests", "--run="+first.pid)
	for flag, code := range map[string]int{"--run": 2, "--run=1": 3, "--namespace=shop": 3} {
		r := u.run("", "unban", "--target=127.0.0.2", flag)
		if r.code != code || r.stdout != "" || strings.Contains(r.stderr, "curl") ||
			hasAll(r.stderr, []string{"\n" + first.pid + " ", "\n" + second.pid + " ", u.home}) != nil {
			t.Errorf("epx unban %s does not list the runs: %+v", flag, r)
		}
	}
	u.expect(0, "Ended 0 cooldowns", "unban", "--target=127.0.0.2", "--run="+second.pid)
	u.expect(0, "Ended 1 cooldown", "unban", "--target=127.0.0.2", "--run="+first.pid)

	u.expect(2, "as in --run="+first.pid, "unban", "--run", first.pid)
	u.expect(2, "must be the process ID", "status", "--run=")
	u.expect(2, "cannot be combined with --context", "status", "--run", "--context=production")

	records, _ := filepath.Glob(filepath.Join(u.records, "run-"+second.pid+"-*"))
	if err := os.WriteFile(records[0], []byte(`{"version": 2}`), 0o600); err != nil {
		t.Fatal(err)
	}
	u.expect(3, "a later version of epx has started it", "status", "--run="+second.pid)
	u.expect(2, "you have 2 runs", "status", "--run")
}

func TestRunFlag_IsTheDefaultOnlyForAViewWithoutAnotherInstallation(t *testing.T) {
	t.Parallel()
	u := newRunOwner(t)
	run := u.startRun("/page")

	const hint = "add --run."
	u.failsInTerminal(hint, "status")
	u.failsInTerminal(hint, "unban", "--target=127.0.0.2")
	u.failsInTerminal(hint, "top", "-o", "json")
	u.failsInTerminal(hint, "top", "--data-dir", u.dir)

	closed := "http://" + u.listen[1]
	kubeconfig := u.write("kubeconfig", `{current-context: c, contexts: [{name: c, context: {cluster: c}}],
  clusters: [{name: c, cluster: {server: "`+closed+`"}}]}`)
	u.in(t, "KUBECONFIG="+kubeconfig).failsInTerminal(hint, "top")
	u.in(t, "EGRESS_API="+closed).failsInTerminal(hint, "console")

	top, console := u.inTerminal(120, 24, "top"), u.inTerminal(120, 24, "console")
	top.shows(`^\W*127\.0\.0\.2 `)
	link := regexp.MustCompile(`http://\S+`).FindString(console.prints("with the PID "+run.pid, "/login?code="))
	linkShows(t, link, "/sites", "127.0.0.2")

	follow := u.inTerminal(120, 24, "requests", "--follow", "--run")
	follow.prints("/page")

	if err := os.MkdirAll(u.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	u.write(".local/share/epx/epx.json", `{"version": 1, "discoveryToken": "of-a-stopped-epx-up"}`)
	u.failsInTerminal("start it with epx up", "top")

	run.end()
	for _, view := range []*terminal{top, console, follow} {
		view.prints("The run " + run.pid + " has ended.")
	}
	top.ends()
	console.endsWith("exit status 0")
	follow.endsWith("exit status 0")
}

func TestRunFlag_TakesNoOtherProgramForAKilledRun(t *testing.T) {
	t.Parallel()
	u := newRunOwner(t)

	// The command survives epx, and would keep the lock if it had inherited the record.
	cmd := u.command(append(u.runArgs, "--", "sh", "-c", `trap "" TERM; echo "$EGRESS_API"; cat`)...)
	input, output, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	defer output.Close()

	cmd.Stdin = input
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var api string
	if _, err := fmt.Fscanln(out, &api); err != nil {
		t.Fatal(err)
	}

	console := u.inTerminal(120, 24, "console", "--run")
	console.prints("/login?code=")
	cmd.Process.Kill()
	cmd.Wait()

	var requests atomic.Int32
	servers.Site(t, strings.TrimPrefix(api, "http://"), func(http.ResponseWriter, *http.Request) { requests.Add(1) })
	console.prints("has ended.")
	console.endsWith("exit status 0")

	if left, _ := os.ReadDir(u.records); len(left) != 1 {
		t.Fatalf("the killed run has left %v", left)
	}
	u.expect(3, "you have no running epx run", "status", "--run")
	if left, _ := os.ReadDir(u.records); len(left) > 0 || requests.Load() > 0 {
		t.Errorf("%v is left, and the port's new owner has got %d requests", left, requests.Load())
	}
}

func TestRun_SaysOnlyOnATerminalHowToWatchIt(t *testing.T) {
	t.Parallel()
	u := newRunOwner(t)
	crawl := func(flags ...string) []string {
		return slices.Concat(u.runArgs, flags, []string{"--", "curl", "-sf", u.origin})
	}
	inTerminal := func(flags ...string) (pid int, written string) {
		term := u.inTerminal(120, 24, crawl(flags...)...)
		term.endsWith("exit status 0")
		eventually.True(t, "the summary", func() bool { return strings.Contains(term.written(), "1 page") })
		return term.cmd.Process.Pid, term.written()
	}

	if pid, written := inTerminal(); strings.Count(written, fmt.Sprint("epx console --run=", pid)) != 1 {
		t.Errorf("a run on a terminal prints %s", written)
	}
	if _, written := inTerminal("--quiet"); strings.Contains(written, "--run") {
		t.Errorf("a quiet run prints %s", written)
	}
	if r := u.run("", crawl()...); r.code != 0 || strings.Contains(r.stderr, "--run") {
		t.Errorf("a run without a terminal: %+v", r)
	}

	u.write(".local", "This file is in the way of the records.")
	if _, written := inTerminal(); !strings.Contains(written, "cannot reach this run: mkdir") {
		t.Errorf("a run without a record prints %s", written)
	}
}
