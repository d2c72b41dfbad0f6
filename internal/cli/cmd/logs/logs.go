// Package logs implements epx logs.
package logs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/logs"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// The programs that have a log. Those of a cluster are the default for both.
var (
	clusterPrograms    = []string{"operator", "gateway"}
	standalonePrograms = []string{"operator", "gateway", standalone.EventsLog, "epx", "etcd", "kube-apiserver"}
)

// Options are the inputs of epx logs.
type Options struct {
	*factory.Factory
	// args has the program, if there is one.
	args    []string
	reading logs.Options
}

// New returns the command epx logs.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "logs [PROGRAM]",
		Short: "Print the logs of the operator and the gateways",
		Long: `Print the end of the log of PROGRAM, which is operator or gateway, or of both.

With epx up or epx serve, this also works while it is stopped, and adds events:
what has needed attention, and what was concluded about sites. PROGRAM can also
be etcd, kube-apiserver, or epx, which logs the others' restarts after --detach.

In a cluster, each line begins with the name of its Pod. You need permission to
list Pods and get pods/log in --operator-namespace.`,
		Example: `  epx logs --follow
  epx logs operator --tail -1 | grep -i error`,
		Args:      cmdline.AtMostOneArgument,
		ValidArgs: standalonePrograms,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.args = args
			return run(cmd.Context(), o)
		},
	}

	cmd.Flags().BoolVarP(&o.reading.Follow, "follow", "f", false, "keep printing new lines, also after a restart")
	cmd.Flags().IntVar(&o.reading.Tail, "tail", 100, "begin with the last `N` lines of each log, or with all for -1")
	return cmd
}

func run(ctx context.Context, o *Options) error {
	switch {
	case o.Format != output.Text:
		return exit.Usagef("logs are printed as the programs wrote them, so --output does not apply")
	case o.Namespace() != "":
		return exit.Usagef("use --operator-namespace to say where the operator runs")
	case o.reading.Tail < -1:
		return exit.Usagef("--tail must be a number of lines, or -1 for all")
	case o.Program.ClientOnly && len(o.args) == 1 && slices.Contains(standalonePrograms, o.args[0]) &&
		!slices.Contains(clusterPrograms, o.args[0]):
		return factory.ErrClientOnly
	}

	dir, err := o.Installation.LogsDir()
	if err != nil {
		return err
	}

	o.reading.Line = logs.LinePrinter(o.Out, dir == "" || len(o.args) == 0)
	o.reading.Trouble = func(err error) {
		fmt.Fprintf(o.Notes, "epx: %s; retrying\n", output.Printable(err.Error(), ""))
	}
	if dir == "" {
		return podLogs(ctx, o.Installation, o.args, o.reading)
	}
	return fileLogs(ctx, dir, o.args, o.reading)
}

func choosePrograms(args, known []string, where string) ([]string, error) {
	switch {
	case len(args) == 0:
		return clusterPrograms, nil
	case args[0] == logs.GatewayBinary:
		return []string{"gateway"}, nil
	case !slices.Contains(known, args[0]):
		return nil, exit.Usagef("%s, PROGRAM must be %s", where, output.Either(known))
	}
	return args, nil
}

func fileLogs(ctx context.Context, dir standalone.Dir, args []string, o logs.Options) error {
	programs, err := choosePrograms(args, standalonePrograms, "with epx up")
	if err != nil {
		return err
	}
	if len(args) == 0 {
		programs = append(slices.Clone(programs), standalone.EventsLog)
	}

	files := logs.FilesIn(dir.Logs(), programs...)
	found := slices.ContainsFunc(files, func(f logs.File) bool {
		_, err := os.Stat(f.Path)
		return !errors.Is(err, os.ErrNotExist)
	})
	if !found {
		return exit.NotFoundf("%s has no log of %s; epx up writes it", dir, output.Either(programs))
	}
	return logs.ReadFiles(ctx, files, o)
}

func podLogs(ctx context.Context, in *factory.Installation, args []string, o logs.Options) error {
	programs, err := choosePrograms(args, clusterPrograms, "except on the host of epx up or epx serve")
	if err != nil {
		return err
	}

	config, _, err := in.KubeConfig()
	if err != nil {
		return err
	}

	core, err := typedcorev1.NewForConfig(config)
	if err != nil {
		return err
	}

	err = logs.ReadPods(ctx, core.Pods(in.OperatorNamespace()), programs, o)
	if errors.Is(err, logs.ErrNoPods) {
		return exit.NotFoundf("the namespace %s at %s has no %s Pod; check --operator-namespace",
			in.OperatorNamespace(), config.Host, output.Either(programs))
	}
	return err
}
