//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// listUser has a list with one proxy.
type listUser struct {
	*user
	flags []string
}

func newListUser(t *testing.T) listUser {
	tier.Full(t, "it starts epx and waits in real time")
	t.Parallel()

	// In a background job, the commands would inherit an ignored SIGINT, unless this process handles it.
	if signal.Ignored(os.Interrupt) {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}

	u := newUser(t).in(t, "TMPDIR="+t.TempDir())
	u.origin = startSite(t)
	return listUser{u, []string{
		"--proxies", u.write("list.txt", newListVendor(t, "127.0.79.41").list()),
		"--probe-url", u.origin, allowLoopback,
	}}
}

// crawl starts epx run in a terminal.
func (u listUser) crawl(args ...string) *terminal {
	return u.inShell(`exec "$@"`, "run", args...)
}

// inShell runs a script in a terminal. Its arguments are a command of epx with the list.
func (u listUser) inShell(script, verb string, args ...string) *terminal {
	cmd := u.command(slices.Concat([]string{verb}, u.flags, args)...)
	cmd.Args = append([]string{"bash", "-c", script, "bash"}, cmd.Args...)
	cmd.Path, cmd.Err = exec.LookPath("bash")
	return startInTerminal(u.t, 80, 24, cmd)
}

// prints waits until the program has written the texts, and returns all of its output.
func (term *terminal) prints(texts ...string) string {
	term.t.Helper()
	eventually.Succeeds(term.t, "the output", func() error { return hasAll(term.written(), texts) })
	return term.written()
}

func (term *terminal) endsWith(want string) {
	term.t.Helper()
	_ = term.cmd.Wait()
	if got := term.cmd.ProcessState.String(); got != want {
		term.t.Errorf("the program has ended with %q, want %q:\n%s", got, want, term.written())
	}
}

// findEpx sets $epx to the process ID of epx in a command of epx run, whose parent is the supervisor.
const findEpx = `epx=$(cut -d ' ' -f 4 /proc/$PPID/stat); `

// signalCounter prints a line for each SIGINT and SIGTERM, and ends with SIGUSR1.
const signalCounter = findEpx + `trap 'echo signaled' INT TERM; trap 'ending=1' USR1; echo "ready $epx."
while [ -z "$ending" ] && kill -0 $epx; do sleep 0.05; done; echo ended; exit 7`

func TestRun_ASignalArrivesOnce(t *testing.T) {
	t.Parallel()
	ctrlC := func(term *terminal) { term.press("\x03") }
	toGroup := func(term *terminal) { syscall.Kill(-term.cmd.Process.Pid, syscall.SIGTERM) }
	send := func(s syscall.Signal) func(*terminal) {
		return func(term *terminal) { term.cmd.Process.Signal(s) }
	}
	for name, c := range map[string]struct {
		script string
		signal func(*terminal)
		// holds stops epx until the command has the signal, because the system merges signals that
		// arrive together.
		holds bool
	}{
		"from timeout":             {script: `exec timeout 1h "$@"`, signal: send(syscall.SIGALRM)},
		"to the group":             {script: `exec "$@"`, signal: toGroup, holds: true},
		"from the terminal":        {script: `exec "$@"`, signal: ctrlC, holds: true},
		"SIGTERM to epx alone":     {script: `exec "$@"`, signal: send(syscall.SIGTERM)},
		"SIGINT to epx alone":      {script: `exec "$@"`, signal: send(syscall.SIGINT)},
		"outside the group of epx": {script: `exec "$@" setsid`, signal: ctrlC},
	} {
		t.Run(name, func(t *testing.T) {
			u := newListUser(t)
			u.write("counter.sh", signalCounter)
			term := u.inShell(c.script+" sh counter.sh", "run", "--quiet")
			var epx int
			if _, err := fmt.Sscanf(term.prints("ready", "."), "ready %d.", &epx); err != nil {
				t.Fatal(err, term.written())
			}
			if c.holds {
				syscall.Kill(epx, syscall.SIGSTOP)
			}

			c.signal(term)
			term.prints("signaled")
			syscall.Kill(epx, syscall.SIGCONT)
			syscall.Kill(epx, syscall.SIGUSR1)
			if output := term.prints("ended"); strings.Count(output, "signaled") != 1 {
				t.Errorf("want one signal:\n%s", output)
			}

			if strings.Contains(c.script, "timeout") {
				term.endsWith("exit status 124")
			} else {
				term.endsWith("exit status 7")
			}
		})
	}
}

func TestRun_CtrlCEndsAShellLoop(t *testing.T) {
	u := newListUser(t)
	term := u.inShell(`for command in cat true; do "$@" $command; done`, "run", "sh", "-c", `exec $0 list.txt -`)
	term.prints(":customer:")
	term.press("\x03")
	term.endsWith("signal: interrupt")
	term.prints(unusedGateway)

	u.crawl("sh", "-c", "exit 130").endsWith("exit status 130")
}

func TestRun_OutlivesTheReaderOfItsNotes(t *testing.T) {
	u := newListUser(t)
	u.inShell(`exec 2> >(:); wait $!; exec "$@"`, "run", "sh", "-c", "exit 7").endsWith("exit status 7")
}

func TestServe_IgnoresAHangupUnderNohup(t *testing.T) {
	u := newListUser(t)
	term := u.inShell(`exec nohup "$@"`, "serve", u.listen...)
	u.awaitFile(u.home+"/nohup.out", "epx is ready.")
	term.cmd.Process.Signal(syscall.SIGHUP)
	u.ready(1)
	u.mustExit(u.epx("url"))
	u.epx("down")
	term.endsWith("exit status 0")
}
