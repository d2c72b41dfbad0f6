//go:build !linux

package timing

import "syscall"

// sockets can watch no socket on this system, so each waiter is asked in each poll.
type sockets struct{}

func (*sockets) watch(*waiter, syscall.RawConn) bool { return false }
func (*sockets) forget(*waiter)                      {}
func (*sockets) collect()                            {}
func (*sockets) close()                              {}
