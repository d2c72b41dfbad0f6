// Package localpeer finds out which user of this host has opened a loopback connection.
package localpeer

import "errors"

var (
	// ErrStranger is wrapped by the error for a client that belongs to another user, or that the
	// system does not list.
	ErrStranger = errors.New("the port serves only its own user")
	// ErrClosed means that the client has closed its socket, which therefore has no owner.
	ErrClosed = errors.New("the client has closed the connection")
)
