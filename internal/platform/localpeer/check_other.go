//go:build !linux

package localpeer

import "net"

// Check returns nil, because the owner of a connection is looked up only on Linux.
func Check(net.Conn) error { return nil }
