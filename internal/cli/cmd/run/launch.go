package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"time"

	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/monitor"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/localpeer"
)

// launch is one command of epx run.
type launch struct {
	*Options
	// gateway is nil until it has been found.
	gateway *route.Gateway
	// stays says that this process has a monitor, and so must outlive the command.
	stays bool
	// orders has signals for a command that this process outlives. It can be nil.
	orders <-chan os.Signal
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
func (l launch) run(ctx context.Context) (err error) {
	var port *through.Port
	// Many clients cannot use TLS to a proxy, or would not trust its certificate.
	if l.forward || l.logins != nil || l.gateway.InCluster() || l.gateway.URL.Scheme == "https" {
		if port, err = l.openPort(ctx); err != nil {
			return err
		}
	}

	environment := l.environment()
	hasAPIPort, err := l.openAPIPort(ctx, &environment)
	if err != nil {
		return err
	}
	catcher, isCaught := l.openCatcher(ctx, environment)
	if err := l.setVariables(environment, port, isCaught); err != nil {
		return err
	}

	isNeeded := l.stays || l.route.Inspected() || port != nil || hasAPIPort || catcher != nil
	if !isNeeded {
		return child.Run(l.Streams, l.command, false)
	}
	return l.supervise(port, catcher)
}

// supervise runs the command beside this process. port and catcher can be nil.
func (l launch) supervise(port *through.Port, catcher *catch.Catcher) error {
	if port != nil && !l.stays {
		defer time.AfterFunc(monitor.SilenceNotice, func() {
			if !port.Used() {
				fmt.Fprintln(l.Notes, "epx:", monitor.SilenceHint)
			}
		}).Stop()
	}

	start := (*exec.Cmd).Start
	if catcher != nil {
		start = catcher.Start
	}
	err := child.Supervise(l.Streams, l.command, l.orders, start)
	if l.logins != nil {
		l.logins.AwaitDials()
	}
	if exit.HasCode(err) && !exit.IsSilent(err) { // The command has not started.
		return err
	}

	summarySaysSo := l.stays
	if port != nil && !port.Used() && !summarySaysSo {
		fmt.Fprintln(l.Notes, unusedGateway)
	}
	if catcher != nil && !catcher.Used() && hasFailedByItself(err) {
		fmt.Fprintln(l.Notes, mayNeedAllowDirect)
	}
	return err
}

// openPort opens a local port until ctx ends, and makes it the gateway's URL.
func (l launch) openPort(ctx context.Context) (*through.Port, error) {
	dial, err := l.gateway.Dialer(ctx)
	if err != nil {
		return nil, err
	}

	local := &url.URL{Scheme: "http", User: l.gateway.URL.User}
	var added *url.Userinfo
	if l.forward {
		added, local.User = local.User, nil
	}

	dial = through.AwaitRestart(dial, l.gateway.Access.Credentials)
	if l.logins != nil {
		dial = l.logins.Watch(dial)
	}

	port, err := through.OpenPort(ctx, dial, added, notePortFailure(l.Notes))
	if err != nil {
		return nil, err
	}

	local.Host = port.Address.String()
	l.gateway.URL = local
	return port, nil
}

// notePortFailure returns what a local port calls when it rejects a client or cannot reach the
// gateway. Every connection of a crawler then fails, so it writes each note at most once a minute.
func notePortFailure(notes io.Writer) func(error) {
	unreachable, rejected := rate.Sometimes{Interval: time.Minute}, rate.Sometimes{Interval: time.Minute}
	return func(err error) {
		cause := output.Printable(err.Error(), "")
		if errors.Is(err, localpeer.ErrStranger) {
			rejected.Do(func() { fmt.Fprintln(notes, "epx: rejected a connection:", cause) })
			return
		}
		unreachable.Do(func() { fmt.Fprintln(notes, "epx: the gateway is not reachable:", cause) })
	}
}
