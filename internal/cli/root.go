// Package cli is the epx command. Results go to standard output, and progress and errors to standard error.
package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/klog/v2"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
)

// Run runs epx with the arguments of a process, including its name, and returns the exit code.
func Run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return runOn(runtime.GOOS, args, stdin, stdout, stderr)
}

func runOn(goos string, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	// What these libraries log reaches the user as a returned error.
	klog.SetLogger(logr.Discard())
	ctrllog.SetLogger(logr.Discard())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// A second signal ends the process at once.
	defer context.AfterFunc(ctx, stop)()

	a := &app{args: args[1:], clientOnly: goos != "linux"}
	a.name, a.plugin = programName(goos, args[0])
	defer a.close()
	root := a.command()
	root.SetArgs(args[1:])
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	if !a.started { // Cobra has rejected the command line.
		err = usagef("%w\nRun %s --help for usage.", err, cmd.CommandPath())
	}
	code, message := explain(ctx, err)
	if message != "" {
		fmt.Fprintln(stderr, "epx:", message)
	}
	return code
}

func (a *app) command() *cobra.Command {
	root := &cobra.Command{
		Use:   "epx",
		Short: "Run and manage egress proxies for web crawlers",
		Long: `epx runs and manages egress proxies for web crawlers.

It finds the operator through --api or EGRESS_API with DISCOVERY_TOKEN, else
through a running "epx serve" or "epx up", else through the kubeconfig by
port-forward. "epx run --proxies" needs none of them.`,
		Example: `  epx run --proxies vendor.txt --inspect -- scrapy crawl shop
  epx up --detach
  epx import vendor.txt --source acme
  curl -x "$(epx url)" https://example.com/`,
		Version:       version.Line("epx"),
		SilenceErrors: true,
		SilenceUsage:  true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.notes = cmd.ErrOrStderr()
			if err := cmd.ValidateRequiredFlags(); err != nil {
				return err
			}
			if err := cmd.ValidateFlagGroups(); err != nil {
				return err
			}
			a.started = true
			// An unset shell variable must not silently widen what a command applies to.
			for _, name := range []string{"session", "pool", "target", "data-dir", "context", "as", importer.ProxiesFlag} {
				if f := cmd.Flags().Lookup(name); f != nil && f.Changed && f.Value.String() == "" {
					return usagef("--%s is empty", name)
				}
			}
			return a.checkFlags(cmd)
		},
	}
	root.SetVersionTemplate("{{.Version}}\n")
	if a.plugin {
		root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl epx"}
	}
	f := root.PersistentFlags()
	f.StringVar(&a.dataDir, "data-dir", "", "data `DIRECTORY` of epx serve or epx up (default $EPX_DATA_DIR or ~/.local/share/epx)")
	f.StringVar(&a.apiURL, "api", "", "`URL` of the operator's API (default $EGRESS_API)")
	f.StringVar(&a.kubeconfig, "kubeconfig", "", "use the cluster of this kubeconfig `FILE`, even if epx up is running")
	f.StringVar(&a.context, "context", "", "use the cluster of this kubeconfig `CONTEXT`, even if epx up is running")
	f.StringVarP(&a.namespace, "namespace", "n", "", "`NAMESPACE` of pools and proxies (default: the context's for changes, and all for lists)")
	f.StringVar(&a.operatorNamespace, "operator-namespace", "egress-proxies-system", "`NAMESPACE` in which a cluster runs the operator")
	f.StringVarP(&a.output, "output", "o", "", "print `FORMAT` json or yaml instead of text")
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"json", "yaml"}, cobra.ShellCompDirectiveNoFileComp))
	_ = root.MarkPersistentFlagDirname("data-dir")

	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, c := range commands {
			c.GroupID = title
			root.AddCommand(c)
		}
	}
	group("Run without a cluster", a.serveCommand(), a.upCommand(), a.downCommand(), a.envCommand())
	group("Manage pools and proxies", a.createCommand(), editCommand(a), a.scaleCommand(), a.rotateCommand(), a.deleteCommand(), a.applyCommand(), a.importCommand())
	group("Crawl", a.urlCommand(), a.runCommand(), a.forwardCommand(), a.caCommand(), a.banCommand(), a.unbanCommand())
	group("Inspect", a.statusCommand(), a.topCommand(), a.getCommand(), a.usageCommand(), a.requestsCommand(), a.logsCommand(), a.doctorCommand(), a.consoleCommand())
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		completion.Args, completion.RunE = cobra.ArbitraryArgs, needsChild
	}
	return root
}

// parent returns a command that only holds others.
func parent(use, short string, children ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, RunE: needsChild}
	cmd.FParseErrWhitelist.UnknownFlags = true // They belong to the missing command.
	cmd.AddCommand(children...)
	return cmd
}

// needsChild replaces Cobra's default, which prints the help and succeeds after a misspelled command.
func needsChild(cmd *cobra.Command, _ []string) error {
	var names []string
	for _, c := range cmd.Commands() {
		names = append(names, c.Name())
	}
	return usagef("%s must be followed by %s", cmd.CommandPath(), either(names))
}

func (a *app) importCommand() *cobra.Command {
	cmd := importer.Command(importer.Env{Kube: a.kube, SavedImports: a.savedImports, Output: func() string { return a.output }})
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return a.demoDefaults(cmd) }
	return cmd
}

// savedImports implements importer.Env.SavedImports.
func (a *app) savedImports() (importer.SavedImports, error) {
	switch dir, up, err := a.local(); {
	case err != nil:
		return nil, err
	case up == nil:
		return nil, usagef("--refresh needs epx up on this host; for a cluster, run epx import --prune from a CronJob")
	case up.Serves():
		return nil, usagef("epx serve has one list; give --refresh to epx serve instead")
	case !up.RepeatsImports:
		return nil, unreachablef("--refresh needs a newer epx up; restart it")
	default:
		return dir, nil
	}
}
