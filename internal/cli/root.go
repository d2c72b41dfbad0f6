// Package cli is the epx command. Results go to standard output, and progress and errors to
// standard error.
//
// Each command is in a package below cmd, and commands.go lists them. A command has Options, a
// constructor that takes the factory and binds the flags, and a run function that does not know
// Cobra. No command imports another.
package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"runtime"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/klog/v2"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
)

// Run runs epx with the arguments of a process, including its name, and returns the exit code. If
// Ctrl-C has interrupted the command, Run ends the process.
func Run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if args[0] == supervisor.Name {
		return supervisor.Main(args[1:])
	}

	// What these libraries log reaches the user as a returned error.
	klog.SetLogger(logr.Discard())
	ctrllog.SetLogger(logr.Discard())
	ctx, stop := untilSignal()
	defer stop()

	code := execute(ctx, &factory.Factory{
		Program: factory.NewProgram(runtime.GOOS, args),
		In:      stdin, Out: stdout, Notes: stderr,
	})
	// A shell leaves its loop or script only if the command has died of the signal. It still shows
	// the code 130.
	if code == exit.Interrupted && pressedCtrlC(ctx) {
		child.DieOfInterrupt()
	}
	return code
}

// execute runs the command line of f, prints its error and returns the exit code.
func execute(ctx context.Context, f *factory.Factory) int {
	defer f.Close()
	ctx = exit.WithArguments(ctx, f.Program.Args)
	root := newRoot(f)
	accepted := false
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := cmp.Or(cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups()); err != nil {
			return err
		}
		accepted = true
		if err := rejectEmptyFlags(cmd); err != nil {
			return err
		}
		return f.ReadFlags(cmd)
	}

	rejectUnknownTopics(root)
	root.SetArgs(f.Program.Args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	if !accepted { // Cobra has rejected the command line.
		err = exit.Usagef("%w\nRun %s --help for usage.", err, cmd.CommandPath())
	}

	code, message := exit.Explain(ctx, err)
	if message != "" {
		fmt.Fprintln(f.Notes, "epx:", message)
	}
	return code
}

// rejectUnknownTopics makes epx help fail for an unknown command. Cobra would print the argument
// itself, including a login in it.
func rejectUnknownTopics(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	if help, _, err := root.Find([]string{"help"}); err == nil {
		help.Args = func(_ *cobra.Command, topic []string) error {
			_, _, err := root.Find(topic)
			return err
		}
	}
}

// rejectEmptyFlags keeps an unset shell variable from silently widening what a command applies to.
func rejectEmptyFlags(cmd *cobra.Command) error {
	for _, name := range []string{
		"session", "pool", "target", "data-dir", "context", "as", "summary-file", importer.ProxiesFlag,
	} {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed && f.Value.String() == "" {
			return exit.Usagef("--%s is empty", name)
		}
	}
	return nil
}

func newRoot(f *factory.Factory) *cobra.Command {
	root := &cobra.Command{
		Use:   "epx",
		Short: "Run and manage egress proxies for web crawlers",
		Long: `epx runs and manages egress proxies for web crawlers.

"epx run" sends one command's requests through your proxies, and retries those
that are blocked. "epx check" tests a list of proxies. "epx serve" keeps a
gateway running for all your crawlers. These need no cluster.`,
		Example: `  epx run --proxies list.txt --inspect -- scrapy crawl shop
  epx check list.txt
  epx serve --proxies list.txt --detach
  curl -x "$(epx url)" https://example.com/`,
		Version:       version.Line("epx"),
		SilenceErrors: true,
		SilenceUsage:  true,
	}

	root.SetFlagErrorFunc(cmdline.SuggestFlag)
	root.SetOut(f.Out)
	root.SetErr(f.Notes)
	root.SetVersionTemplate("{{.Version}}\n")
	if f.Program.Plugin {
		root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl epx"}
	}

	f.RegisterFlags(root)
	addCommands(root, f)
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		completion.Args, completion.RunE = cobra.ArbitraryArgs, cmdline.NeedsChild
		for _, shell := range completion.Commands() {
			shell.Args = cmdline.NoArguments
		}
	}
	return root
}
