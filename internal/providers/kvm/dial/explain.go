package dial

import (
	"errors"
	"strings"

	"golang.org/x/crypto/ssh"
)

// notAdmitted is the SSH library's message when no authentication method is left. It is the only
// error text that this package matches, because nothing else distinguishes a host that accepts no
// keys at all from a host that violates the protocol.
const notAdmitted = "unable to authenticate"

// explain converts an error from session.open to an *Error. It omits text from the host, which may
// contain anything, such as the client's changing port number.
func (s *session) explain(err error) *Error {
	if verdict, ok := errors.AsType[*Error](err); ok {
		return verdict // the host key check already produced an *Error
	}

	whom := host(s.record.at)
	switch {
	case timedOut(err):
		return late(err, whom, s.waitingFor())
	case s.admitted.Load():
		return s.unopened(err)
	case broken(err):
		return failed(SSHHandshakeFailed, err,
			"%s closed the connection while the operator tried to %s; check sshd's log on the host",
			whom, s.waitingFor())
	case s.accepted.Load() && (s.asked.Load() || strings.Contains(err.Error(), notAdmitted)):
		return failed(SSHAuthFailed, err, "%s rejected user %q with the key %s (%s); check authorized_keys on the host",
			whom, s.target.User, s.target.KeyFile, s.fingerprint())
	}

	if algorithms, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err); ok {
		return s.incompatible(algorithms)
	}
	return failed(SSHHandshakeFailed, err, "%s failed the SSH handshake; check that an SSH server listens on this port",
		whom)
}

// incompatible returns the Error for a host that has no SSH algorithm in common with the client.
func (s *session) incompatible(err *ssh.AlgorithmNegotiationError) *Error {
	if kinds := s.record.kinds(); err.What == "host key" && kinds != "" {
		return failed(HostKeyMismatch, err,
			"%s has no host key of the types in %s (%s): either this is a different host or its keys changed; verify the keys on the host",
			host(s.record.at), s.record.file, kinds)
	}
	return failed(SSHHandshakeFailed, err, "%s shares no algorithm with the operator (%s); update its SSH server",
		host(s.record.at), err.What)
}

// unopened returns the Error for a failure to open the SSH channel to libvirt's socket.
func (s *session) unopened(err error) *Error {
	whom, socket := host(s.record.at), s.target.Socket
	refusal, ok := errors.AsType[*ssh.OpenChannelError](err)
	switch {
	case !ok:
		return failed(LibvirtUnreachable, err,
			"%s closed the connection while the operator tried to open %s; check sshd's log on the host",
			whom, socket)
	case refusal.Reason == ssh.Prohibited || refusal.Reason == ssh.UnknownChannelType:
		return failed(LibvirtUnreachable, err,
			"%s does not forward to sockets; set AllowStreamLocalForwarding for user %q in its sshd_config",
			whom, s.target.User)
	}

	// OpenSSH reports all the causes in this message in the same way.
	return failed(LibvirtUnreachable, err,
		"%s cannot open %s: check that libvirtd runs, that user %q may use its socket, and that sshd_config has AllowStreamLocalForwarding",
		whom, socket, s.target.User)
}

// fingerprint returns the type and fingerprint of the user's key, which authorized_keys on the host
// must contain.
func (s *session) fingerprint() string { return shown(s.keys[len(s.keys)-1].PublicKey()) }
