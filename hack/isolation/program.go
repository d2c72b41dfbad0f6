//go:build linux

package isolation

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/components"
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
)

// Misuse is the exit code for wrong usage or a missing prerequisite. Nothing has been started then.
const Misuse = 2

// Program runs a user's command beside services in a sandbox. P is the type of its plan, which each
// stage passes to the next as JSON.
type Program[P any] struct {
	Kind Kind
	// Flags defines the program's own flags.
	Flags func(*flag.FlagSet)
	// Unmet returns one line that says what this host lacks, or "". check is true if the user has
	// only asked for this check.
	Unmet func(check bool) string
	// Cgroups gives the sandbox its own cgroups.
	Cgroups bool
	// Plan runs outside the sandbox, so it must do everything that needs the network.
	Plan func(context.Context, Options) (P, error)
	// Enter sets up the namespaces. It runs in their first process.
	Enter func(P) error
	// Up starts the services inside the sandbox, and returns the command to run. Processes that it
	// leaves running end with the namespaces.
	Up func(context.Context, P) (components.Command, error)
}

// Run runs the stage that this process is in, and returns the exit code.
func (p Program[P]) Run() int {
	runtime.LockOSThread() // The namespaces end when the thread that created them exits.
	needs.CompletePath()

	stage, plan, err := Inherited[P]()
	code := 0
	switch {
	case err != nil:
	case stage == StageInit:
		code, err = p.runInit(plan)
	case stage == StageInside:
		code, err = p.inside(plan)
	default:
		code, err = p.outside()
	}
	if err != nil {
		p.log(err)
		return max(code, 1)
	}
	return code
}

func (p Program[P]) log(words ...any) {
	fmt.Fprintf(os.Stderr, "%s: %s", p.Kind, fmt.Sprintln(words...))
}

// outside is the first stage. It prepares the sandbox, starts the next stage in it, waits for that
// to exit, and removes what outlives the namespaces.
func (p Program[P]) outside() (code int, err error) {
	flags := flag.NewFlagSet(string(p.Kind), flag.ContinueOnError)
	p.Flags(flags)
	o, err := parse(flags, os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		return 0, nil
	}
	if err != nil {
		return Misuse, err
	}

	if missing := cmp.Or(needs.ForSandbox(), p.Unmet(o.check)); missing != "" {
		return Misuse, errors.New(missing)
	}
	if o.check {
		return 0, nil
	}

	if err := EndWithGoRun(); err != nil {
		return 0, err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()

	p.sweep()
	sandbox, err := p.Kind.New()
	if err != nil {
		return 0, err
	}

	defer func() {
		start := time.Now()
		err = errors.Join(err, sandbox.Remove())
		p.log(fmt.Sprintf("removed in %.1f s", time.Since(start).Seconds()))
	}()

	keepLogs := o.Logs != ""
	o.Dir, o.Logs = sandbox.Dir, cmp.Or(o.Logs, filepath.Join(sandbox.Dir, "logs"))
	code, err = p.runSandbox(ctx, sandbox, o)
	if code != 0 && ctx.Err() == nil { // A user who interrupts it knows why it ended.
		components.ReportLogs(string(p.Kind), o.Logs, keepLogs)
		p.log("exit code", code)
	}
	return code, err
}

// sweep removes what killed runs have left behind. A failure is only reported, because leftovers do
// not disturb this run.
func (p Program[P]) sweep() {
	swept, err := p.Kind.Sweep()
	if err != nil {
		p.log("something of a killed run stays:", err)
	}
	if len(swept) > 0 {
		p.log("removed what a killed run had left:", strings.Join(swept, ", "))
	}
}

// runSandbox makes the plan, starts the sandbox's first process, and returns its exit code.
func (p Program[P]) runSandbox(ctx context.Context, sandbox *Sandbox, o Options) (int, error) {
	if err := os.MkdirAll(o.Logs, 0o755); err != nil {
		return 0, err
	}
	plan, err := p.Plan(ctx, o)
	if err != nil {
		return 0, err
	}

	env, err := Environment(StageInit, plan)
	if err == nil && p.Cgroups {
		err = sandbox.MakeCgroups()
	}
	if err != nil {
		return 0, err
	}

	cmd, err := sandbox.Start(env)
	if err != nil {
		return 0, fmt.Errorf("making namespaces: %w", err)
	}

	// The command may need time to exit. The inner stage limits that time, so one SIGTERM is enough.
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })
	defer stop()
	return ExitCode(cmd.Wait())
}

// runInit sets up the namespaces, starts the inner stage, and waits for it.
func (p Program[P]) runInit(plan P) (int, error) {
	if err := p.Enter(plan); err != nil {
		return 0, err
	}

	env, err := Environment(StageInside, plan)
	if err != nil {
		return 0, err
	}
	return Init(env)
}

func (p Program[P]) inside(plan P) (int, error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	command, err := p.Up(ctx, plan)
	if ctx.Err() != nil {
		return 0, errors.New("interrupted")
	}
	if err != nil {
		return 0, err
	}

	code, err := ExitCode(command.Run(ctx))
	for _, process := range command.Processes {
		if gone := process.UnexpectedEnd(); gone != nil {
			p.log(gone)
		}
	}
	return code, err
}
