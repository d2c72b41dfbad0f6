package freeport

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Reserve reserves a port by binding a socket without listening on it. Linux skips such a port when
// it picks a free one, but still lets a listener bind to it. The socket is bound to every address,
// because Squid listens on all addresses, and would collide with the same port on any other
// loopback address.
func Reserve() (port int, release func(), err error) {
	var anyAddress unix.Sockaddr = &unix.SockaddrInet6{}
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil { // the host has no IPv6
		anyAddress = &unix.SockaddrInet4{}
		fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	}

	if err != nil {
		return 0, nil, err
	}

	release = func() { _ = unix.Close(fd) }
	if port, err = bind(fd, anyAddress); err != nil {
		release()
		return 0, nil, err
	}
	return port, release, nil
}

func bind(fd int, address unix.Sockaddr) (port int, err error) {
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return 0, err
	}
	if err := unix.Bind(fd, address); err != nil {
		return 0, err
	}

	name, err := unix.Getsockname(fd)
	switch at := name.(type) {
	case *unix.SockaddrInet4:
		return at.Port, nil
	case *unix.SockaddrInet6:
		return at.Port, nil
	}
	return 0, fmt.Errorf("reading the bound address: %w", err)
}
