// Package host implements epx serve, epx up, epx down and epx env, which run an installation on
// this host.
package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// service is what differs between the starts of epx up and epx serve.
type service struct {
	// command is standalone.UpCommand or standalone.ServeCommand.
	command string
	// run blocks until ctx ends or the service fails.
	run func(ctx context.Context, dir standalone.Dir, settings standalone.Options) error
	// greet prints where everything is. next introduces the commands to try.
	greet func(up *standalone.Running, next string) error
	// events gets what begins or ceases to need attention.
	events io.Writer
	// leavesWorkingDirectory says that the service reads no relative paths once it is ready.
	leavesWorkingDirectory bool
	// stopping is called while everything still serves. It can be nil.
	stopping func(context.Context)
}

// start runs s in dir until ctx ends. With --detach, it returns when another process is ready.
func (o *startOptions) start(ctx context.Context, dir standalone.Dir, s service) error {
	if o.detach && !o.detached {
		return o.startInBackground(ctx, dir, s)
	}
	// A closed terminal stops it in order, except under nohup. A closed pipe does not stop it.
	if !signal.Ignored(syscall.SIGHUP) {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	settings := o.settings
	settings.Detached = o.detached
	settings.Attention = report.Attention(o.Installation.Pin(dir).AllNamespaces())
	settings.Notes = output.PrintableWriter(o.Notes)
	alerts := &alertQueue{}
	settings.Alert = alerts.add
	settings.Ready = func(up *standalone.Running) error { return o.ready(ctx, dir, s, up, alerts) }
	settings.Stopping = func() {
		fmt.Fprintln(o.Notes, "Stopping.")
		if s.stopping != nil {
			s.stopping(context.WithoutCancel(ctx))
		}
	}
	if len(o.taken) > 0 {
		fmt.Fprintf(settings.Notes, "Taken from %s: %s\n", dir.FlagsFile(), strings.Join(o.taken, " "))
	}
	output.Warn(o.Notes, o.dropped...)
	err := s.run(ctx, dir, settings)
	if errors.Is(err, standalone.ErrRunning) {
		return fmt.Errorf("%w; see %s status, or stop it with %[2]s down", err, o.Installation.Self())
	}
	return err
}

// ready saves the flags now that they have worked, starts the watcher, and tells the user or the
// waiting parent.
func (o *startOptions) ready(
	ctx context.Context, dir standalone.Dir, s service, up *standalone.Running, alerts *alertQueue,
) error {
	if err := o.saveFlags(dir); err != nil {
		return err
	}

	w := &Watcher{
		Installation: o.Installation.Pin(dir).AllNamespaces(),
		Notes:        s.events,
		Webhook:      o.webhook,
		Clock:        clock.RealClock{},
	}
	if err := w.start(ctx, dir, up); err != nil {
		return err
	}

	alerts.deliverTo(w.alert)
	if !o.detached {
		return s.greet(up, "Press Ctrl-C to stop. In another terminal, run:")
	}

	if s.leavesWorkingDirectory { // It would keep a file system from being unmounted.
		if err := os.Chdir("/"); err != nil {
			return err
		}
	}
	return logToFile(dir)
}

// saveFlags does nothing without --save.
func (o *startOptions) saveFlags(dir standalone.Dir) error {
	if o.toSave == nil {
		return nil
	}
	if err := dir.SaveFlags(o.toSave); err != nil {
		return fmt.Errorf("--save: %w", err)
	}

	fmt.Fprintf(output.PrintableWriter(o.Notes), "Saved the flags in %s. To drop a flag, delete it from that file.\n",
		dir.FlagsFile())
	if o.toSave["via"] != nil && o.toSave["via-credentials-file"] == nil &&
		os.Getenv(upstream.EnvViaCredentials) != "" {
		output.Warn(o.Notes, "--save does not keep "+upstream.EnvViaCredentials+
			"; set it for every start, or put user:pass into a file and save --via-credentials-file FILE")
	}
	return nil
}

// startInBackground repeats the command line in a detached process, unless s is running in dir.
func (o *startOptions) startInBackground(ctx context.Context, dir standalone.Dir, s service) error {
	self := o.Installation.Self()
	up, err := dir.Running()
	if err == nil && dir.Command() == s.command {
		err = o.useRunning(dir, up)
	} else {
		up, err = startDetached(ctx, o.Notes, dir, o.Program.Args)
	}

	if err != nil {
		return err
	}
	return s.greet(up, "Stop it with "+self+" down. Next, run:")
}

// announceOpened prints the addresses that only some installations have.
func (o *startOptions) announceOpened(w io.Writer, up *standalone.Running) {
	if p := up.Public; p != nil {
		fmt.Fprintf(w, "  Public    %s and %s (%s env --as NAME prints what another machine needs)\n",
			p.Gateway, p.API, o.Installation.Self())
	}
	if up.Metrics != "" {
		fmt.Fprintf(w, "  Metrics   %s\n", up.Metrics)
	}
}
