package sshtest

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"
)

// Options configures a Server.
type Options struct {
	// HostKeys are the keys that the server presents. The default is a newly generated ed25519 key.
	HostKeys []ssh.Signer
	// User is the user name that may log in. The default is "libvirt".
	User string
	// Authorized are the keys that the user may log in with.
	Authorized []ssh.PublicKey
	// UserCA is an optional certificate authority. The server accepts user certificates that it has
	// signed.
	UserCA ssh.PublicKey
	// UserAlgorithms are the signature algorithms that users may authenticate with. The default is
	// the SSH library's list.
	UserAlgorithms []string
	// Socket, if set, is the unix socket to which all channels are forwarded, whichever path the
	// client requests.
	Socket string
	// Banner is shown before authentication.
	Banner string
}

// DefaultUser is the user name that may log in if Options.User is empty.
const DefaultUser = "libvirt"

// Server is an SSH server that is closed when the test ends. It is safe for concurrent use.
type Server struct {
	listener net.Listener
	work     sync.WaitGroup

	mu     sync.Mutex
	opts   Options
	fault  Fault
	wires  map[*wire]bool
	asked  []string
	users  []string
	closed bool
}

// Start starts a server on a free port of 127.0.0.1.
func Start(t testing.TB, opts Options) *Server {
	t.Helper()
	var listen net.ListenConfig
	listener, err := listen.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if len(opts.HostKeys) == 0 {
		opts.HostKeys = []ssh.Signer{NewKey(t, Ed25519)}
	}
	if opts.User == "" {
		opts.User = DefaultUser
	}

	s := &Server{listener: listener, opts: opts, wires: map[*wire]bool{}}
	s.work.Go(s.accept)
	t.Cleanup(s.Close)
	return s
}

// Close ends the server and all of its connections, and waits for that. It may be called more than once.
func (s *Server) Close() {
	_ = s.listener.Close()
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.CutAll()
	s.work.Wait()
}

// CutAll closes every TCP connection.
func (s *Server) CutAll() { s.each(func(w *wire) { _ = w.Close() }) }

// SilenceAll makes every open connection stop responding, as if the host had lost power.
func (s *Server) SilenceAll() { s.each((*wire).silence) }

// HasSilentConnection reports whether an open connection has stopped responding.
func (s *Server) HasSilentConnection() (found bool) {
	s.each(func(w *wire) { found = found || w.silent() })
	return found
}

func (s *Server) each(do func(*wire)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.wires {
		do(w)
	}
}

// Address returns "127.0.0.1:port".
func (s *Server) Address() string { return s.listener.Addr().String() }

// HostKey returns the first of the server's keys.
func (s *Server) HostKey() ssh.PublicKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.opts.HostKeys[0].PublicKey()
}

// Change modifies the options for future connections.
func (s *Server) Change(change func(*Options)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.opts)
}

// SetFault sets the fault to inject into future connections.
func (s *Server) SetFault(f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

// Asked returns the socket paths that clients have requested.
func (s *Server) Asked() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.asked)
}

// Users returns the user names with which clients have tried to log in.
func (s *Server) Users() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.users)
}

// Open returns the number of open connections. A silenced connection counts until the server closes it.
func (s *Server) Open() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.wires)
}

func (s *Server) accept() {
	for {
		c, err := s.listener.Accept()
		if err != nil {
			return
		}

		w := newWire(c)
		s.mu.Lock()
		closed, opts, fault := s.closed, s.opts, s.fault
		s.wires[w] = true
		s.mu.Unlock()
		if closed {
			_ = w.Close()
		}

		s.work.Go(func() {
			s.serve(w, opts, fault)
			_ = w.Close()
			s.mu.Lock()
			delete(s.wires, w)
			s.mu.Unlock()
		})
	}
}

// serve handles one SSH connection and returns when it has ended.
func (s *Server) serve(w *wire, opts Options, fault Fault) {
	fault.strike(Accept, w)
	conn, channels, requests, err := ssh.NewServerConn(w, s.config(w, opts, fault))
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()

	fault.strike(Auth, w)
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { ssh.DiscardRequests(requests) })
	for c := range channels {
		work.Go(func() { s.forward(w, c, opts, fault) })
	}
}

var errNotAdmitted = errors.New("not admitted")

func (s *Server) config(w *wire, opts Options, fault Fault) *ssh.ServerConfig {
	certs := ssh.CertChecker{
		IsUserAuthority: func(key ssh.PublicKey) bool { return opts.UserCA != nil && same(key, opts.UserCA) },
		UserKeyFallback: func(c ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
			if c.User() == opts.User && slices.ContainsFunc(opts.Authorized, func(k ssh.PublicKey) bool {
				return same(k, key)
			}) {
				return nil, nil
			}
			return nil, errNotAdmitted
		},
	}

	config := &ssh.ServerConfig{
		PublicKeyCallback:       certs.Authenticate,
		PublicKeyAuthAlgorithms: opts.UserAlgorithms,
		// Every client first tries the method "none", right after the key exchange.
		AuthLogCallback: func(c ssh.ConnMetadata, method string, _ error) {
			if method == "none" {
				s.mu.Lock()
				s.users = append(s.users, c.User())
				s.mu.Unlock()
				fault.strike(KeyExchange, w)
			}
		},
	}

	if opts.Banner != "" {
		config.BannerCallback = func(ssh.ConnMetadata) string { return opts.Banner }
	}
	for _, key := range opts.HostKeys {
		config.AddHostKey(key)
	}
	return config
}

func same(a, b ssh.PublicKey) bool { return bytes.Equal(a.Marshal(), b.Marshal()) }
