package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/proctree"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// treeScripts are the processes of a crawl. They end at the latest when the test removes $HOME.
var treeScripts = map[string]string{
	// The crawler keeps a connection open if KEEP is set. It counts its signals. After the first, it waits
	// until the witness has ended, which gets its signal from the supervisor. By then, a needless second
	// signal has arrived too. It then stores its rows, and prints the count.
	"crawler": `trap 'signals=$((signals+1))' INT TERM
[ -z "$KEEP" ] || exec 4<>/dev/tcp/127.0.0.1/${http_proxy##*:}
curl -q -sS http://site.test/ >/dev/null; echo ready
until [ -n "$signals" ] || [ ! -e "$HOME" ]; do sleep 0.05; done
touch "$HOME/signaled"
until [ -e "$HOME/witnessed" ] || [ ! -e "$HOME" ]; do sleep 0.05; done
cat </dev/tcp/127.0.0.1/5432; echo "signals=$signals"
`,
	"witness": `trap '' INT; trap 'exec touch "$HOME/witnessed"' TERM
exec 4<>/dev/tcp/127.0.0.1/${http_proxy##*:}; echo ready
while [ -e "$HOME" ]; do sleep 0.05; done
`,
	// The daemon closes the job's lock, and waits for the end of descriptor 3. It then tries a site, a
	// database and its own service. If it does so within seconds of its start, it counts as a crawler.
	"daemon": `trap '' TERM; for fd in {10..60}; do eval "exec $fd>&-"; done
echo ready >&4; read -r _ <&3; exec >&4
` + blindCurl + ` -s http://site.test/ || echo failed
cat </dev/tcp/127.0.0.1/5432
` + blindCurl + ` http://own.test/
`,
}

// newTreeRig is like newCatchRig. It adds treeScripts, and a database that responds with "stored".
func newTreeRig(t *testing.T) (r catchRig, isInside bool) {
	if r, isInside = newCatchRig(t); !isInside {
		return r, false
	}

	// In a background job, the commands would inherit an ignored SIGINT, unless this process handles it.
	if signal.Ignored(os.Interrupt) {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}

	servers.Accept(t, servers.Listen(t, "127.0.0.1:5432"), func(c net.Conn) {
		fmt.Fprintln(c, "stored")
		c.Close()
	})
	for name, script := range treeScripts {
		if err := os.Chmod(r.Write(t, name, "#!/bin/bash\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return r, true
}

// treeRun is a run in a process group of its own.
type treeRun struct {
	*exec.Cmd
	output      *bufio.Reader
	notes       string
	summaryFile string
}

func (r catchRig) startTree(t *testing.T, flags, script string, files ...*os.File) *treeRun {
	dir := t.TempDir()
	run := &treeRun{notes: filepath.Join(dir, "notes"), summaryFile: filepath.Join(dir, "summary.json")}
	run.Cmd = r.shell(t, fmt.Sprintf(`TMPDIR=$HOME exec epx run $LIST --inspect --summary-file '%s' %s -- sh -c "$SCRIPT" 2>'%s'`,
		run.summaryFile, flags, run.notes))
	run.Env = append(run.Env, "SCRIPT="+script, "NO_PROXY=own.test")
	run.SysProcAttr, run.ExtraFiles = &syscall.SysProcAttr{Setpgid: true}, files

	output, writer, _ := os.Pipe()
	t.Cleanup(func() { output.Close() })
	run.Stdout, run.output = writer, bufio.NewReader(output)
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	writer.Close()
	return run
}

// finish returns the rest of the output once no process has that open, with spaces for line breaks.
func (run *treeRun) finish(t *testing.T) (output, notes string, d summary.Document) {
	var rest []byte
	eventually.Returns(t, "the end of the output", func() { rest, _ = io.ReadAll(run.output) })
	run.Wait()
	text, _ := os.ReadFile(run.summaryFile)
	json.Unmarshal(text, &d)
	text, _ = os.ReadFile(run.notes)
	return strings.Join(strings.Fields(string(rest)), " "), string(text), d
}

func TestTree_ACrawlerBehindAScriptGetsOneSignalAndIsServed(t *testing.T) {
	r, isInside := newTreeRig(t)
	if !isInside {
		return
	}

	toEpx := func(run *treeRun) { run.Process.Signal(syscall.SIGTERM) }
	toGroup := func(run *treeRun) { syscall.Kill(-run.Process.Pid, syscall.SIGTERM) }
	// systemd signals every process of a service. This is its KillSignal=SIGINT, which the witness ignores.
	toAll := func(run *treeRun) {
		for _, p := range proctree.ReadAll().Below(run.Process.Pid) {
			syscall.Kill(p.PID, syscall.SIGINT)
		}
		run.Process.Signal(syscall.SIGINT)
	}

	const witness = "setsid -f witness; "
	tests := map[string]func(*testing.T){}
	for name, c := range map[string]struct {
		flags, script string
		stop          func(*treeRun)
	}{
		"a signal to epx":          {script: witness + "crawler | cat; echo next", stop: toEpx},
		"a signal to the group":    {script: witness + "crawler; echo next", stop: toGroup},
		"two scripts":              {script: witness + "sh -c 'crawler; echo next'; echo next", stop: toEpx},
		"another process group":    {script: witness + "setsid -w crawler; echo next", stop: toGroup},
		"a run that is not caught": {flags: "--allow-direct", script: witness + "KEEP=1 crawler; echo next", stop: toEpx},
		"a nested run":             {script: "exec epx run $LIST -- sh -c '" + witness + "crawler; echo next'", stop: toEpx},
		"epx is killed":            {script: witness + "crawler | cat; echo next", stop: func(run *treeRun) { run.Process.Kill() }},
		"Ctrl-C and a background job": {
			script: witness + "crawler & wait", stop: func(run *treeRun) { syscall.Kill(-run.Process.Pid, syscall.SIGINT) },
		},
		"a script that passes the signal on": {
			script: witness + `trap 'kill $!; until [ -e "$HOME/signaled" ]; do sleep 0.05; done; exit' TERM; crawler & wait`, stop: toEpx,
		},
		"a script that only cleans up": {script: witness + "trap 'exit' TERM; crawler & wait", stop: toEpx},
		"every process":                {script: witness + "env --default-signal setsid crawler & wait", stop: toAll},
		"--budget": {
			flags:  "--budget 200kB",
			script: witness + `crawler & (until [ -e "$HOME/go" ]; do sleep 0.05; done; exec curl -q -s 'http://site.test/[1-9999]' >/dev/null) & wait`,
		},
	} {
		tests[name] = func(t *testing.T) {
			run := r.startTree(t, c.flags, c.script)
			run.output.ReadString('\n')
			run.output.ReadString('\n')
			if c.stop != nil {
				c.stop(run)
			} else {
				writeFile(t, strings.TrimPrefix(run.Env[1], "HOME="), "go", "")
			}

			if output, notes, d := run.finish(t); output != "stored signals=1" || d.Incomplete || strings.Contains(notes, "background") {
				t.Errorf("the crawler has printed %q, and the notes are\n%s", output, notes)
			}
		}
	}
	together(t, tests)
}

func TestTree_ACrawlerInTheBackgroundIsAwaited(t *testing.T) {
	r, isInside := newTreeRig(t)
	if !isInside {
		return
	}

	// The crawler begins only after the script has ended, and goes on once epx has said that it waits.
	const script = `(while [ -e /proc/$$ ]; do sleep 0.05; done; ` + blindCurl + ` https://site.test/
		until grep -q background /proc/self/fd/2 || [ ! -e "$HOME" ]; do sleep 0.05; done
		curl -q -sS https://site.test/2) &`
	output, notes, d := r.startTree(t, "--max-lost 0", script).finish(t)
	if output != "proxied proxied" || d.Counts.Pages != 2 || d.Incomplete || d.ExitCode != 0 ||
		!strings.Contains(notes, "in the background; waiting for up to 2m") {
		t.Errorf("the crawler has printed %q, and the notes are\n%s", output, notes)
	}
}

func TestTree_ACrawlerInTheBackgroundIsStoppedAfterTwoMinutes(t *testing.T) {
	tier.Full(t, "it waits for two minutes")
	r, isInside := newTreeRig(t)
	if !isInside {
		return
	}

	run := r.startTree(t, "--max-lost 0", "witness & crawler &")
	run.Wait()
	if output, notes, d := run.finish(t); output != "ready ready stored signals=1" || !d.Incomplete || d.ExitCode != 5 {
		t.Errorf("the crawler has printed %q, and the notes are\n%s", output, notes)
	}
}

func TestTree_ADaemonOutlivesTheRunAndReachesAllButSites(t *testing.T) {
	r, isInside := newTreeRig(t)
	if !isInside {
		return
	}

	const daemon = "setsid -f daemon </dev/null >/dev/null 2>&1 5>&-"
	test := func(flags, script string, end func(*treeRun), want string) func(*testing.T) {
		return func(t *testing.T) {
			input, release, _ := os.Pipe()
			results, writer, _ := os.Pipe()
			inherited, inheritedWriter, _ := os.Pipe()
			defer results.Close()
			defer inherited.Close()
			run := r.startTree(t, flags, script, input, writer, inheritedWriter)
			for _, f := range []*os.File{input, writer, inheritedWriter} {
				f.Close()
			}

			lines := bufio.NewReader(results)
			lines.ReadString('\n')
			end(run)
			run.finish(t) // The supervisor keeps neither the output nor another descriptor, such as that of flock.
			eventually.Returns(t, "the end of descriptor 5", func() { io.ReadAll(inherited) })

			next := r.shell(t, `epx run $LIST --job shop -- true`)
			next.Env = run.Env
			if notes, err := next.CombinedOutput(); err != nil {
				t.Errorf("the job's next run has ended with %v:\n%s", err, notes)
			}

			release.Close()
			if got, _ := io.ReadAll(lines); strings.Join(strings.Fields(string(got)), " ") != want {
				t.Errorf("the daemon has printed %q, want %q", got, want)
			}
		}
	}

	const want, lasting = "failed stored direct", daemon + "; exec sleep 600"
	together(t, map[string]func(*testing.T){
		"the run ends":        test("--job shop", daemon, func(*treeRun) {}, want),
		"epx is killed":       test("--job shop", lasting, func(run *treeRun) { run.Process.Kill() }, want),
		"its group is killed": test("--job shop", lasting, func(run *treeRun) { syscall.Kill(-run.Process.Pid, syscall.SIGKILL) }, want),
		"--allow-direct":      test("--allow-direct", daemon, func(*treeRun) {}, "direct stored direct"),
	})
}

func TestTree_TheSupervisorAdoptsOrphans(t *testing.T) {
	r, isInside := newTreeRig(t)
	if !isInside {
		return
	}

	// Under Yama, the supervisor may read only the memory of its descendants.
	r.expect(t, `epx run $LIST -- sh -c 'orphan=$(sleep 600 >/dev/null & echo $!)
		test "$(cut -d " " -f 4 /proc/$orphan/stat)" = $PPID && cat /proc/$PPID/comm; kill $orphan'`, "egress-supervis")
}

func TestTree_TheRunEndsIfItsSupervisorIsKilled(t *testing.T) {
	r, isInside := newTreeRig(t)
	if !isInside {
		return
	}

	// epx passes SIGUSR1 on only once it knows the command. The output ends only if sleep is stopped too.
	script := "trap 'echo stopped; exit' TERM; trap 'kill -KILL $PPID' USR1; sleep 600 & kill -USR1 " + epxPID + "; wait; wait"
	output, notes, d := r.startTree(t, "", script).finish(t)
	if output != "stopped" || !d.Incomplete || d.Outcome != summary.Failed || !strings.Contains(notes, "egress-supervisor was killed") {
		t.Errorf("the command has printed %q, and the notes are\n%s", output, notes)
	}
}
