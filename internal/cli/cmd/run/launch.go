package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/monitor"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
)

// launch is one command of epx run.
type launch struct {
	*Options
	// gateway is nil until it has been found.
	gateway *route.Gateway
	// watch is nil unless the run has a summary, for which this process must outlive the command.
	watch *watch
	// awaitSupervision, unless it is nil, returns a supervision that was begun ahead.
	awaitSupervision func() supervision
	// ownPort is nil unless the gateway is in this process, on Linux.
	ownPort *through.OwnPort
	// logins, unless it is nil, puts the command behind a local port, and watches the logins there.
	logins *through.LoginWatcher
}

const unusedGateway = "epx: the command ended without using the gateway; if it made requests, they went out directly"

// start finds the gateway, and runs the command.
func (l launch) start(ctx context.Context, in *factory.Installation) (err error) {
	// The variables can also be left from the start of epx serve.
	if err := errors.Join(importer.HideVariables(), os.Unsetenv(importer.EnvProxy), os.Unsetenv(upstream.EnvViaCredentials)); err != nil {
		return err
	}

	if l.gateway == nil {
		if l.gateway, err = route.Find(ctx, in, &l.route); err != nil {
			return err
		}
	}

	if err := l.route.Bequeath(in.Namespace()); err != nil {
		return err
	}

	if l.route.Inspected() {
		remove, err := l.setTrustVariables()
		defer remove()
		if err != nil {
			return err
		}
	}

	// The command may need the proxy while it handles a signal.
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	return l.run(ctx)
}

// run runs the command, behind the local ports that it needs. They stay open until ctx ends.
func (l launch) run(ctx context.Context) error {
	environment := l.environment()
	hasAPIPort, err := l.openAPIPort(ctx, &environment)
	if err != nil {
		return err
	}

	mustStay := l.watch != nil || l.route.Inspected() || l.needsPort() || hasAPIPort
	var s supervision
	if l.awaitSupervision != nil {
		s = l.awaitSupervision()
	} else {
		s = l.newSupervision(mustStay)
	}
	defer s.close()
	if exit.IsSilent(s.obstacle) {
		return s.obstacle
	} else if !s.isCaught {
		l.explainUncaught(ctx, s.obstacle)
	}

	stays := mustStay || s.isCaught && s.supervisor != nil
	ports, err := l.openPorts(ctx, &environment, stays)
	if err != nil {
		return err
	}
	if err := l.setVariables(environment, ports.plain, s.isCaught); err != nil {
		return err
	}

	if !stays {
		s.close()
		return child.Run(l.Streams, l.command, false)
	}
	return l.supervise(s.supervisor, l.routes(environment), ports, s.isCaught)
}

// supervise runs the command beside this process. s can be nil.
func (l launch) supervise(s *supervisor.Supervisor, routes catch.Routes, ports ports, isCaught bool) error {
	var orders <-chan os.Signal
	if l.watch != nil {
		orders = l.watch.orders
		l.watch.isCaught.Store(isCaught)
	} else if ports.plain != nil && !isCaught {
		defer time.AfterFunc(monitor.SilenceNotice, func() {
			if !ports.used() {
				l.say(monitor.SilenceHint)
			}
		}).Stop()
	}

	start := child.AsChild(l.Streams)
	if s != nil {
		start = s.Starter(supervisor.Options{Routes: routes, Patience: runapi.StoppingTime, Say: l.say, Stopping: l.watch.noteStop})
	}
	err := child.Supervise(l.command, orders, start)
	if l.logins != nil {
		l.logins.AwaitDials()
	}
	if exit.HasCode(err) && !exit.IsSilent(err) { // The command has not started.
		return err
	}

	var result supervisor.Result
	if s != nil {
		result = s.Result()
	}
	if isCaught && !result.HasCrawled && !catch.IsCaught() && hasFailedByItself(err) {
		fmt.Fprintln(l.Notes, mayNeedAllowDirect)
	}
	if l.watch != nil {
		l.watch.processes = result // The summary says the rest.
		return err
	}

	if ports.plain != nil && !ports.used() && !result.HasCrawled {
		fmt.Fprintln(l.Notes, unusedGateway)
	}
	describeProcesses(l.Notes, result)
	return err
}

// say prints a line that can have text from outside.
func (o *Options) say(line string) { fmt.Fprintln(o.Notes, "epx:", output.Printable(line, "")) }
