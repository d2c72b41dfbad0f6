package gcpemulator

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"
)

// Server is an emulator that listens on a socket.
type Server struct {
	*Emulator
	// URL is the value for option.WithEndpoint with cloud.google.com/go/compute. With
	// google.golang.org/api/compute/v1, append "/compute/v1/".
	URL    string
	server *http.Server
	conns  sync.WaitGroup
	served chan error
	close  func() error
}

// Listen serves the emulator on address. Use "127.0.0.1:0" for any free loopback port.
func (e *Emulator) Listen(ctx context.Context, address string) (*Server, error) {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	s := &Server{Emulator: e, URL: "http://" + listener.Addr().String(), served: make(chan error, 1)}
	s.server = &http.Server{ReadHeaderTimeout: time.Minute, Handler: e, ConnState: s.count}
	s.close = sync.OnceValue(s.shut)
	go func() { s.served <- s.server.Serve(listener) }()
	return s, nil
}

// count tracks the open connections. All have been added to conns by the time Serve returns.
func (s *Server) count(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.conns.Add(1)
	case http.StateClosed, http.StateHijacked:
		s.conns.Done()
	default:
	}
}

// Close stops listening, aborts the calls in progress, including those that hang or are held, and
// returns when all have ended. Their effects remain.
func (s *Server) Close() error { return s.close() }

func (s *Server) shut() error {
	err := s.server.Close()
	if served := <-s.served; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	s.conns.Wait()
	return err
}
