package listener

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Defaults of Limits.
const (
	DefaultMaxConnections    = 4096
	DefaultReadHeaderTimeout = 5 * time.Second
	DefaultReadTimeout       = 15 * time.Second
	DefaultWriteTimeout      = time.Minute
	DefaultIdleTimeout       = 2 * time.Minute
	DefaultShutdownTimeout   = 5 * time.Second
)

// Limits bound the connections of one Listener.
type Limits struct {
	// MaxConnections bounds the open connections. At the limit, a new connection replaces an idle
	// or unauthenticated connection, or waits.
	MaxConnections int
	// ReadHeaderTimeout bounds the time for reading the header of one request.
	ReadHeaderTimeout time.Duration
	// ReadTimeout bounds the time for reading the header and the body of one request.
	ReadTimeout time.Duration
	// WriteTimeout bounds the time for writing the response to one request.
	WriteTimeout time.Duration
	// ProvingTime, if not 0, replaces the default time for which a connection that has not
	// authenticated yet is protected from eviction. See connlimit.Options.
	ProvingTime time.Duration
	// IdleTimeout bounds the time between two requests on one connection.
	IdleTimeout time.Duration
	// ShutdownTimeout is how long requests in flight may take to finish when the Listener stops.
	ShutdownTimeout time.Duration
}

// Complete replaces zero values with the defaults. It returns an error if a limit is negative.
func (l *Limits) Complete() error {
	l.MaxConnections = cmp.Or(l.MaxConnections, DefaultMaxConnections)
	l.ReadHeaderTimeout = cmp.Or(l.ReadHeaderTimeout, DefaultReadHeaderTimeout)
	l.ReadTimeout = cmp.Or(l.ReadTimeout, DefaultReadTimeout)
	l.WriteTimeout = cmp.Or(l.WriteTimeout, DefaultWriteTimeout)
	l.IdleTimeout = cmp.Or(l.IdleTimeout, DefaultIdleTimeout)
	l.ShutdownTimeout = cmp.Or(l.ShutdownTimeout, DefaultShutdownTimeout)

	switch {
	case l.MaxConnections < 0:
		return fmt.Errorf("discovery: the maximum of connections %d must be positive", l.MaxConnections)
	case min(l.ReadHeaderTimeout, l.ReadTimeout, l.WriteTimeout, l.IdleTimeout, l.ShutdownTimeout) < 0:
		return errors.New("discovery: timeouts must be positive")
	}
	return nil
}
