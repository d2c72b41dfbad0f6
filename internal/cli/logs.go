package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/logs"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

// gatewayBinary is also accepted as a PROGRAM, because epx up prints this name.
const gatewayBinary = "egress-gateway"

// The programs that have a log. Those of a cluster are the default for both.
var (
	clusterPrograms    = []string{"operator", "gateway"}
	standalonePrograms = []string{"operator", "gateway", standalone.EventsLog, "epx", "etcd", "kube-apiserver"}
)

func (a *app) logsCommand() *cobra.Command {
	var o logs.Options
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
		Args:      cobra.MaximumNArgs(1),
		ValidArgs: standalonePrograms,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case a.output != "":
				return usagef("logs are printed as the programs wrote them, so --output does not apply")
			case a.namespace != "":
				return usagef("use --operator-namespace to say where the operator runs")
			case o.Tail < -1:
				return usagef("--tail must be a number of lines, or -1 for all")
			case a.clientOnly && len(args) == 1 && slices.Contains(standalonePrograms, args[0]) && !slices.Contains(clusterPrograms, args[0]):
				return errClientOnly
			}
			dir, err := a.logsDir()
			if err != nil {
				return err
			}
			o.Line = logLines(cmd.OutOrStdout(), dir == "" || len(args) == 0)
			o.Trouble = func(err error) { fmt.Fprintf(a.notes, "epx: %s; retrying\n", printable(err.Error(), "")) }
			if dir == "" {
				return a.podLogs(cmd.Context(), args, o)
			}
			return fileLogs(cmd.Context(), dir, args, o)
		},
	}
	cmd.Flags().BoolVarP(&o.Follow, "follow", "f", false, "keep printing new lines, also after a restart")
	cmd.Flags().IntVar(&o.Tail, "tail", 100, "begin with the last `N` lines of each log, or with all for -1")
	return cmd
}

// logsDir returns the data directory that the command is meant for, even if its epx up is not running, or "" for a cluster.
func (a *app) logsDir() (standalone.Dir, error) {
	dir, up, err := a.local()
	switch {
	case errors.Is(err, standalone.ErrNotRunning), errors.Is(err, standalone.ErrStarting):
		return a.dir()
	case err != nil || up != nil:
		return dir, err
	}
	// The variables of epx env outlive its epx up.
	if dir, err := a.dir(); err == nil && a.kubeconfig+a.context == "" && os.Getenv("KUBECONFIG") == dir.Kubeconfig() {
		return dir, nil
	}
	return "", nil
}

func logLines(w io.Writer, named bool) func(source, text string) error {
	return func(source, text string) error {
		if named {
			text = "[" + source + "] " + text
		}
		_, err := fmt.Fprintln(w, printable(text, "\t"))
		return err
	}
}

func choosePrograms(args, known []string, where string) ([]string, error) {
	switch {
	case len(args) == 0:
		return clusterPrograms, nil
	case args[0] == gatewayBinary:
		return []string{"gateway"}, nil
	case !slices.Contains(known, args[0]):
		return nil, usagef("%s, PROGRAM must be %s", where, either(known))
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
	var files []logs.File
	found := false
	for _, program := range programs {
		name := program
		if program == "gateway" {
			name = gatewayBinary
		}
		path := filepath.Join(dir.Logs(), name+".log")
		_, err := os.Stat(path)
		found = found || !errors.Is(err, os.ErrNotExist)
		files = append(files, logs.File{Program: program, Path: path})
	}
	if !found {
		return notFoundf("%s has no log of %s; epx up writes it", dir, either(programs))
	}
	return logs.ReadFiles(ctx, files, o)
}

func (a *app) podLogs(ctx context.Context, args []string, o logs.Options) error {
	programs, err := choosePrograms(args, clusterPrograms, "except on the host of epx up or epx serve")
	if err != nil {
		return err
	}
	config, _, err := a.kubeConfig()
	if err != nil {
		return err
	}
	core, err := typedcorev1.NewForConfig(config)
	if err != nil {
		return err
	}
	err = logs.ReadPods(ctx, core.Pods(a.operatorNamespace), programs, o)
	if errors.Is(err, logs.ErrNoPods) {
		return notFoundf("the namespace %s at %s has no %s Pod; check --operator-namespace", a.operatorNamespace, config.Host, either(programs))
	}
	return err
}
