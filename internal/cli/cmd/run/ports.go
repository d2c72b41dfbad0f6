package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"runtime"
	"time"

	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/localpeer"
)

// ports are the local ports that lead to the gateway. Each can be nil.
type ports struct {
	// plain stands for the gateway. With --forward, it adds the credentials.
	plain *through.Port
	// own is the port of through.Environment.OwnPort, for a gateway in another process.
	own *through.Port
}

func (p ports) used() bool { return p.plain.Used() || p.own.Used() }

// needsPort reports whether a local port must stand for the gateway. Many clients cannot use TLS to a
// proxy, or would not trust its certificate.
func (l launch) needsPort() bool {
	return l.forward || l.logins != nil || l.gateway.InCluster() || l.gateway.URL.Scheme == "https"
}

// wantsOwnPort reports whether the run's processes can do without the password. Only Linux says whose
// a connection is.
func (o *Options) wantsOwnPort() bool { return runtime.GOOS == "linux" && !o.forward }

// openPorts opens the ports until ctx ends, and puts their URLs into e. stays says that this process
// outlives the command.
func (l launch) openPorts(ctx context.Context, e *through.Environment, stays bool) (p ports, err error) {
	user := l.gateway.URL.User
	local := func(user *url.Userinfo, address fmt.Stringer) string {
		return (&url.URL{Scheme: "http", User: user, Host: address.String()}).String()
	}

	switch {
	case l.forward:
		if p.plain, err = l.openPort(ctx, user, through.OwnUser); err != nil {
			return p, err
		}
		e.Proxy = local(nil, p.plain.Address)
	case l.needsPort():
		if p.plain, err = l.openPort(ctx, nil, through.OwnUser); err != nil {
			return p, err
		}
		e.Proxy = local(user, p.plain.Address)
	}

	switch {
	case l.ownPort != nil:
		l.ownPort.Vouch(user)
		e.OwnPort = local(user, l.ownPort.Addr())
	case l.wantsOwnPort() && stays:
		if p.own, err = l.openPort(ctx, user, through.OwnUserWithoutPassword); err != nil {
			return p, err
		}
		e.OwnPort = local(user, p.own.Address)
	}
	return p, nil
}

// openPort opens a port that adds the credentials of user, which can be nil, for an audience.
func (l launch) openPort(ctx context.Context, user *url.Userinfo, audience through.Audience) (*through.Port, error) {
	dial, err := l.gateway.Dialer(ctx)
	if err != nil {
		return nil, err
	}

	dial = through.AwaitRestart(dial, l.gateway.Access.Credentials)
	if l.logins != nil {
		dial = l.logins.Watch(dial)
	}
	return through.OpenPort(ctx, dial, user, audience, notePortFailure(l.Notes))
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
