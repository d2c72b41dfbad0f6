package dial

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"syscall"
)

// The values of Error.Reason.
const (
	// Unreachable means that the address is invalid or does not resolve, there is no route to the
	// host, or the host refuses the connection.
	Unreachable = "Unreachable"
	// Timeout means that the context ended, or the operating system timed out, before the host
	// responded.
	Timeout = "Timeout"
	// SSHHandshakeFailed means that the server does not speak SSH, closes the connection, or has no
	// algorithm in common with the client.
	SSHHandshakeFailed = "SSHHandshakeFailed"
	// HostKeyUnknown means that the known_hosts file has no key for the host.
	HostKeyUnknown = "HostKeyUnknown"
	// HostKeyMismatch means that the host presents none of its keys in the known_hosts file, or a
	// certificate that is not valid for it.
	HostKeyMismatch = "HostKeyMismatch"
	// HostKeyRevoked means that the known_hosts file revokes the host's key, or the authority that
	// signed the host's certificate.
	HostKeyRevoked = "HostKeyRevoked"
	// SSHAuthFailed means that the host rejects the user or the user's key.
	SSHAuthFailed = "SSHAuthFailed"
	// KeyUnreadable means that the private key, or the certificate next to it, is missing,
	// malformed or protected by a passphrase.
	KeyUnreadable = "KeyUnreadable"
	// KnownHostsUnreadable means that the known_hosts file is missing, malformed or empty.
	KnownHostsUnreadable = "KnownHostsUnreadable"
	// LibvirtUnreachable means that the host is reachable but libvirt's socket cannot be opened.
	LibvirtUnreachable = "LibvirtUnreachable"
)

// Error explains why Dial failed. Its text names the host or the file and suggests a fix. The text
// is safe to show in a status condition: it is always the same for the same cause, and contains
// neither private key material nor any text from the remote side. The errors that Err wraps come
// from libraries and give none of these guarantees.
type Error struct {
	// Reason is one of the reasons above.
	Reason string
	// Err describes the failure and wraps its cause.
	Err error
}

// Error returns the description of the failure.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap makes the cause visible to errors.Is and errors.As.
func (e *Error) Unwrap() error { return e.Err }

// worded wraps an error and replaces its text with a message written by this package.
type worded struct {
	text string
	err  error
}

func (w *worded) Error() string { return w.text }
func (w *worded) Unwrap() error { return w.err }

// failed returns an Error with the formatted message that wraps cause, which may be nil.
func failed(reason string, cause error, format string, args ...any) *Error {
	return &Error{reason, &worded{fmt.Sprintf(format, args...), cause}}
}

// ended returns the Error for a context that ended while Dial was waiting for the host.
func ended(ctx context.Context, whom, doing string) *Error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return failed(Timeout, ctx.Err(), "%s: cancelled while the operator tried to %s", whom, doing)
	}
	return late(ctx.Err(), whom, doing)
}

func late(cause error, whom, doing string) *Error {
	return failed(Timeout, cause, "%s timed out while the operator tried to %s; check the host's load and the network",
		whom, doing)
}

// reduced describes a failed system call in text that is the same each time. The net package's own
// messages include the local address and port, which change.
func reduced(err error) string {
	if e, ok := errors.AsType[syscall.Errno](err); ok {
		return e.Error()
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		if e.IsNotFound {
			return "the name was not found in DNS"
		}
		return "the DNS lookup failed"
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "no such file"
	}
	return "no connection"
}

// timedOut reports whether err is a network timeout.
func timedOut(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout()
}

// broken reports whether err is a failure of the connection itself, as opposed to an SSH protocol error.
func broken(err error) bool {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) {
		return true
	}
	_, ok := errors.AsType[net.Error](err)
	return ok
}
