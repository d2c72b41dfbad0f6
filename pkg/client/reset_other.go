//go:build !windows

package client

import (
	"errors"
	"syscall"
)

func wasReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
