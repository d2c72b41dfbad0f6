package dial

import (
	"context"
	"io"
	"net"
)

// The steps of a connection attempt, as error messages name them.
const (
	connecting     = "connect"
	shakingHands   = "complete the SSH handshake"
	authenticating = "authenticate the user"
	opening        = "open libvirt's socket"
)

// remote connects to libvirt's socket on a remote host through SSH.
func (t Target) remote(ctx context.Context) (net.Conn, error) {
	at, err := parseAddress(t.Address)
	if err != nil {
		return nil, failed(Unreachable, err, "host address %q is %v; correct it", t.Address, err)
	}
	if t.User == "" {
		return nil, failed(SSHAuthFailed, nil, "host %s: no SSH user is configured; set user", at)
	}

	keys, err := readKey(t.KeyFile)
	if err != nil {
		return nil, err
	}

	db, err := readKnownHosts(t.KnownHostsFile)
	if err != nil {
		return nil, err
	}

	tcp, err := t.connect(ctx, at)
	if err != nil {
		return nil, err
	}

	release := closeWith(ctx, tcp)
	s := &session{target: t, record: recordOf(db, t.KnownHostsFile, at), keys: keys, tcp: tcp}
	conn, err := s.open()
	over := release()
	if err == nil && !over {
		return conn, nil
	}
	if conn != nil {
		_ = conn.Close()
	}

	if over && (err == nil || broken(err)) {
		return nil, ended(ctx, host(at), s.waitingFor())
	}
	return nil, s.explain(err)
}

// connect makes the TCP connection.
func (t Target) connect(ctx context.Context, at endpoint) (net.Conn, error) {
	if ctx.Err() != nil {
		return nil, ended(ctx, host(at), connecting)
	}

	tcp, err := t.Dialer(ctx, "tcp", at.String())
	switch {
	case err == nil:
		return tcp, nil
	case ctx.Err() != nil:
		return nil, ended(ctx, host(at), connecting)
	case timedOut(err):
		return nil, late(err, host(at), connecting)
	}

	return nil, failed(Unreachable, err, "%s cannot be reached: %s; check the address and that sshd is listening",
		host(at), reduced(err))
}

// closeWith closes c when ctx ends, which unblocks any pending I/O on c. Call release exactly once
// to cancel that. If closing has already begun, release waits for it to finish and returns true.
func closeWith(ctx context.Context, c io.Closer) (release func() bool) {
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)
		_ = c.Close()
	})
	return func() bool {
		if stop() {
			return false
		}
		<-done
		return true
	}
}

func host(at endpoint) string { return "host " + at.String() }
