package errno

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// codes maps Windows error codes to POSIX codes. It covers Winsock's codes, and the codes with
// which an overlapped call such as ConnectEx ends.
var codes = map[syscall.Errno]syscall.Errno{
	windows.WSAEACCES:                 syscall.EACCES,
	windows.WSAEADDRINUSE:             syscall.EADDRINUSE,
	windows.WSAEADDRNOTAVAIL:          syscall.EADDRNOTAVAIL,
	windows.WSAEAFNOSUPPORT:           syscall.EAFNOSUPPORT,
	windows.WSAECONNABORTED:           syscall.ECONNRESET,
	windows.WSAECONNREFUSED:           syscall.ECONNREFUSED,
	windows.WSAECONNRESET:             syscall.ECONNRESET,
	windows.WSAEHOSTDOWN:              syscall.EHOSTDOWN,
	windows.WSAEHOSTUNREACH:           syscall.EHOSTUNREACH,
	windows.WSAEMFILE:                 syscall.EMFILE,
	windows.WSAENETUNREACH:            syscall.ENETUNREACH,
	windows.WSAENOBUFS:                syscall.ENOBUFS,
	windows.WSAESHUTDOWN:              syscall.EPIPE,
	windows.ERROR_CONNECTION_ABORTED:  syscall.ECONNRESET,
	windows.ERROR_CONNECTION_REFUSED:  syscall.ECONNREFUSED,
	windows.ERROR_HOST_UNREACHABLE:    syscall.EHOSTUNREACH,
	windows.ERROR_NETNAME_DELETED:     syscall.ECONNRESET,
	windows.ERROR_NETWORK_UNREACHABLE: syscall.ENETUNREACH,
}

func posix(code syscall.Errno) syscall.Errno {
	if known, ok := codes[code]; ok {
		return known
	}
	return code
}
