package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

func (a *app) upCommand() *cobra.Command {
	var o standalone.Options
	var host hostFlags
	var container, contained bool
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run everything on this host, without a cluster",
		Long: `Run etcd, kube-apiserver, the operator and the gateway on this host, and restart
any of them that dies. Pools, proxies, sessions and cooldowns are kept in the
data directory, and so are the default ports. Flags other than --demo apply only
to this run, unless you add --save.`,
		Example: `  epx up --detach
  epx up --demo --data-dir /tmp/epx-demo
  epx up --public-host crawl.example --operator-arg=--cooldown-window=30m --save`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.clientOnly {
				return errClientOnly
			}
			dir, err := a.dir()
			if err != nil {
				return err
			}
			if err := host.complete(cmd, dir, &o); err != nil {
				return err
			}
			switch {
			case contained:
				return a.upContained(cmd, dir, o, &host)
			case container && host.detach:
				return usagef("--detach would end the container; pass it to docker run, before the image's name")
			case container:
				return a.containerInit(dir)
			case host.detached:
				return a.up(cmd, dir, o, &host, func(*standalone.Running) error {
					return errors.Join(os.Chdir("/"), logToFile(dir)) // It must not keep a file system from being unmounted.
				})
			case host.detach:
				return a.upDetached(cmd, dir)
			}
			return a.up(cmd, dir, o, &host, func(up *standalone.Running) error {
				return a.announce(cmd, dir, up, inForeground)
			})
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.Demo, "demo", false, "give a new data directory loopback exits, mock vendors and a site to crawl")
	host.register(cmd)
	f.StringArrayVar(&o.OperatorArgs, "operator-arg", nil, "pass `ARGUMENT` to the operator; can be repeated")
	f.StringArrayVar(&o.GatewayArgs, "gateway-arg", nil, "pass `ARGUMENT` to the gateway; can be repeated")
	for name, value := range map[string]*bool{containerFlag: &container, containedFlag: &contained} {
		f.BoolVar(value, name, false, "")
		_ = f.MarkHidden(name)
	}
	return cmd
}

func (a *app) up(cmd *cobra.Command, dir standalone.Dir, o standalone.Options, host *hostFlags, ready func(*standalone.Running) error) error {
	// A closed terminal stops it in order, and a closed pipe does not stop it.
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	a.useOnly(dir)
	o.Ready = ready
	host.attend(ctx, a, dir, &o)
	o.Stopping = func() {
		fmt.Fprintln(a.notes, "Stopping.")
		a.sayWhatStays(context.WithoutCancel(ctx), a.notes)
	}
	err := standalone.Up(ctx, dir, o)
	if errors.Is(err, standalone.ErrRunning) {
		return fmt.Errorf("%w; see %s status, or stop it with %[2]s down", err, a.self())
	}
	return err
}

// useOnly directs every connection to the epx up of dir, whatever the environment says.
func (a *app) useOnly(dir standalone.Dir) {
	a.pinned, a.apiURL, a.kubeconfig, a.context = dir, "", "", ""
}

// logToFile replaces standard error, whose end tells the waiting parent that the start has succeeded.
func logToFile(dir standalone.Dir) error {
	f, err := os.OpenFile(filepath.Join(dir.Logs(), "epx.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(replaceStderr(f), f.Close())
}

func (a *app) upDetached(cmd *cobra.Command, dir standalone.Dir) error {
	a.useOnly(dir)
	up, err := a.runningOrDetached(cmd, dir, standalone.UpCommand)
	if err != nil {
		return err
	}
	return a.announce(cmd, dir, up, a.afterDetach())
}

const inForeground = "Press Ctrl-C to stop. In another terminal, run:"

func (a *app) afterDetach() string { return "Stop it with " + a.self() + " down. Next, run:" }

// runningOrDetached starts command in the background, unless it is running in dir.
func (a *app) runningOrDetached(cmd *cobra.Command, dir standalone.Dir, command string) (*standalone.Running, error) {
	if up, err := dir.Running(); err == nil && dir.Command() == command {
		fmt.Fprintf(a.notes, "%s is already running in %s. To change its flags, run %s down first.\n", command, dir, a.self())
		return up, nil
	}
	return a.startDetached(cmd.Context(), dir, a.args)
}

// startDetached runs this program with args in a session of its own, and relays its progress until it is ready or has failed.
func (a *app) startDetached(ctx context.Context, dir standalone.Dir, args []string) (*standalone.Running, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	args, variables := moveProxyToEnvironment(args)
	child := exec.Command(self, append(args, "--"+detachedFlag, "--data-dir="+string(dir))...) //nolint:gosec,noctx // this program, which outlives the call
	child.Env = append(os.Environ(), variables...)
	child.SysProcAttr = ownSession()
	progress, err := child.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := child.Start(); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = child.Process.Signal(syscall.SIGTERM) })()
	_, _ = io.Copy(a.notes, progress)
	if up, err := dir.Running(); err == nil && up.PID == child.Process.Pid && ctx.Err() == nil {
		return up, nil
	}
	if err := child.Wait(); child.ProcessState.ExitCode() <= 0 {
		return nil, errors.Join(fmt.Errorf("%s stopped before it was ready", dir.Command()), err, ctx.Err())
	}
	return nil, &exitError{code: child.ProcessState.ExitCode()} // It has printed the reason.
}

// self returns how the user runs this program with the same data directory.
func (a *app) self() string {
	if a.dataDir == "" || a.dataDir == os.Getenv("EPX_DATA_DIR") {
		return shellQuote(a.name)
	}
	return shellQuote(a.name) + " --data-dir " + shellQuote(a.dataDir)
}

// announce prints where everything is and what to type next. The gateway's password is left out, because this often goes to a log.
func (a *app) announce(cmd *cobra.Command, dir standalone.Dir, up *standalone.Running, next string) error {
	w, self := cmd.OutOrStdout(), a.self()
	return a.print(w, up, func() {
		fmt.Fprintf(w, "\nepx is ready.\n  Gateway   %s (%s url adds the credentials)\n  API       %s\n  Data      %s\n", up.Gateway, self, up.API, dir)
		fmt.Fprintf(w, "  Console   %s (works once; %s console prints another)\n", up.ConsoleLink(), self)
		a.announceOpened(w, up)
		if up.Site == "" {
			fmt.Fprintf(w, "\n%s\n  %s create pool first --provider local\n  %[2]s run -- curl https://example.com/\n", next, self)
			fmt.Fprintf(w, "\nTo use a list of proxies instead of this host, run:\n  %s import FILE --source NAME\n", self)
			return
		}
		fmt.Fprintf(w, "  Demo site %s (a vendor's list is at %s)\n", up.Site, demosite.ListPath)
		fmt.Fprintf(w, "\n%s\n  %s create pool first --replicas 3\n  curl --noproxy '' -x \"$(%[2]s url)\" %s/\n", next, self, up.Site)
		fmt.Fprintf(w, "\nTo add the mock of a rotating vendor, run:\n  %s=%s:%s %s create vendor acme --preset %s --endpoint %s\n",
			envVendorCredentials, demovendor.Username, demovendor.Password, self, demovendor.Preset, up.RotatingVendor)
	})
}
