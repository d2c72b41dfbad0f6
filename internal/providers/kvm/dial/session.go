package dial

import (
	"net"
	"sync/atomic"

	"golang.org/x/crypto/ssh"
	"k8s.io/utils/clock"
)

// clientVersion is the SSH client identification, which appears in the host's log.
const clientVersion = "SSH-2.0-egress-proxies-operator"

// session is one attempt to set up SSH on a TCP connection and open a channel to libvirt's socket.
type session struct {
	target Target
	record *record
	keys   []ssh.Signer
	tcp    net.Conn

	// These flags record whether the host key was accepted, the user's keys were requested, and the
	// user was authenticated. They are atomic because the SSH library runs the callbacks on its own
	// goroutines, and checks the host key again at every rekeying.
	accepted, asked, admitted atomic.Bool
}

// open performs the SSH handshake, authenticates and opens the channel. It blocks until it
// succeeds, fails or the TCP connection is closed. After an error, the TCP connection is closed.
// open avoids the SSH library's context-aware calls, because on cancellation they leave behind a
// goroutine that is still opening the channel.
func (s *session) open() (net.Conn, error) {
	transport, channels, requests, err := ssh.NewClientConn(s.tcp, s.record.at.String(), s.config())
	if err != nil {
		return nil, err
	}

	s.admitted.Store(true)
	client := ssh.NewClient(transport, channels, requests)
	c := newConn(s.tcp, client, clock.RealClock{})
	channel, err := client.Dial("unix", s.target.Socket)
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	c.Conn = channel
	return c, nil
}

// config returns the SSH client configuration. It has no banner callback, because the operator has
// no use for the server's banner.
func (s *session) config() *ssh.ClientConfig {
	return &ssh.ClientConfig{
		User: s.target.User,
		Auth: []ssh.AuthMethod{ssh.PublicKeysCallback(func() ([]ssh.Signer, error) {
			s.asked.Store(true)
			return s.keys, nil
		})},
		HostKeyAlgorithms: s.record.algorithms(),
		HostKeyCallback: func(name string, remote net.Addr, key ssh.PublicKey) error {
			err := s.record.callback(name, remote, key)
			s.accepted.Store(err == nil)
			return err
		},
		ClientVersion: clientVersion,
	}
}

// waitingFor returns the current step of the connection attempt, for error messages.
func (s *session) waitingFor() string {
	switch {
	case s.admitted.Load():
		return opening
	case s.accepted.Load():
		return authenticating
	}
	return shakingHands
}
