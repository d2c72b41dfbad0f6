package factory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/runrecord"
)

// runPoll is the pause between two checks whether a run has ended.
const runPoll = 250 * time.Millisecond

// RunDefault says whether a command uses a running epx run without --run.
type RunDefault bool

const (
	// OnlyWithFlag is for commands that scripts rely on, or that change something.
	OnlyWithFlag RunDefault = false
	// AlsoOnTerminal takes the only run, on a terminal, if there is no other installation.
	AlsoOnTerminal RunDefault = true
)

// AddRunFlag gives cmd the flag --run, with which f.Installation is a running epx run. It wraps
// cmd.Args and cmd.RunE, so those must be set.
func (f *Factory) AddRunFlag(cmd *cobra.Command, byDefault RunDefault) {
	c := &runCommand{factory: f, byDefault: byDefault, inner: cmd.RunE}
	cmd.Flags().VarPF(&c.choice, "run", "",
		"use your running epx run; --run=PID chooses one of several").NoOptDefVal = withoutPID
	cmd.Args = cobra.MatchAll(c.rejectSeparatePID, cmd.Args)
	cmd.RunE = c.execute
}

// CommandsWithRunFlag returns the commands below parent that accept --run, such as "epx status".
func CommandsWithRunFlag(parent *cobra.Command) (commands []string) {
	for _, cmd := range parent.Commands() {
		if cmd.Flags().Lookup("run") != nil {
			commands = append(commands, "epx"+strings.TrimPrefix(cmd.CommandPath(), cmd.Root().DisplayName()))
		}
		commands = append(commands, CommandsWithRunFlag(cmd)...)
	}
	return commands
}

// runCommand is a command with the flag --run.
type runCommand struct {
	factory   *Factory
	byDefault RunDefault
	choice    runChoice
	// inner is the command's own RunE.
	inner func(*cobra.Command, []string) error
}

// rejectSeparatePID explains --run PID, in which the number would count as an argument.
func (c *runCommand) rejectSeparatePID(_ *cobra.Command, args []string) error {
	i := slices.IndexFunc(args, func(arg string) bool {
		_, err := strconv.ParseUint(arg, 10, 32)
		return err == nil
	})
	if i >= 0 && c.choice.given && c.choice.pid == 0 {
		return fmt.Errorf("the PID needs an equals sign, as in --run=%s", args[i])
	}
	return nil
}

func (c *runCommand) execute(cmd *cobra.Command, args []string) error {
	if c.choice.given {
		run, err := c.chosenRun(cmd)
		if err != nil {
			return err
		}
		return c.executeOn(run, cmd, args)
	}

	if run, ok := c.defaultRun(); ok {
		fmt.Fprintf(c.factory.Notes, "Using your epx run of %s, with the PID %d.\n",
			output.Printable(run.Program, ""), run.PID)
		return c.executeOn(run, cmd, args)
	}
	return withRunHint(cmd.Context(), c.inner(cmd, args))
}

// chosenRun returns the run of --run.
func (c *runCommand) chosenRun(cmd *cobra.Command) (runrecord.Run, error) {
	for _, name := range []string{"api", "data-dir", "kubeconfig", "context"} {
		if cmd.Flags().Changed(name) {
			return runrecord.Run{}, exit.Usagef("--run cannot be combined with --%s", name)
		}
	}

	runs, err := listRuns()
	if err != nil {
		return runrecord.Run{}, exit.Unreachablef("looking for runs: %w", err)
	}
	return c.choice.among(runs)
}

// defaultRun returns the run to use without --run, if there is one.
func (c *runCommand) defaultRun() (_ runrecord.Run, ok bool) {
	f := c.factory
	isWatched := f.Format == output.Text && output.IsTerminal(f.Out)
	if c.byDefault == OnlyWithFlag || !isWatched || f.flags.dataDir != "" || !f.Installation.IsAbsent() {
		return runrecord.Run{}, false
	}

	runs, _ := listRuns() // --run reports the error.
	run, err := c.choice.among(runs)
	return run, err == nil
}

// executeOn runs the command against run, and stops it when the run ends. That is the normal end of
// a live view, and an error for a command that it interrupts.
func (c *runCommand) executeOn(run runrecord.Run, cmd *cobra.Command, args []string) error {
	f := c.factory
	f.Installation = f.Installation.ofRun(run)

	outer := cmd.Context()
	ctx, cancel := context.WithCancelCause(outer)
	defer cancel(nil)
	go wait.UntilWithContext(ctx, func(context.Context) {
		if run.Ended() {
			cancel(errRunEnded)
		}
	}, runPoll)

	cmd.SetContext(ctx)
	defer cmd.SetContext(outer)
	err := c.inner(cmd, args)

	switch {
	case err != nil && run.Ended():
		return exit.Unreachablef("the run %d has ended", run.PID)
	case errors.Is(context.Cause(ctx), errRunEnded):
		fmt.Fprintf(f.Notes, "The run %d has ended.\n", run.PID)
	}
	return err
}

// withRunHint adds a hint to an error about an unreachable installation, and keeps its exit code.
func withRunHint(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}

	code, message := exit.Explain(ctx, err)
	if code != exit.Unreachable {
		return err
	}

	runs, _ := listRuns() // --run reports the error.
	if hint := runHint(runs); hint != "" {
		return exit.Unreachablef("%s\n%s", message, hint)
	}
	return err
}
