package client

import (
	"errors"
	"syscall"
)

// wasReset uses the codes of Winsock. syscall.ECONNRESET compiles on Windows too, but no call
// returns it.
func wasReset(err error) bool {
	return errors.Is(err, syscall.WSAECONNRESET) || errors.Is(err, syscall.WSAECONNABORTED) ||
		errors.Is(err, syscall.ERROR_NETNAME_DELETED)
}
