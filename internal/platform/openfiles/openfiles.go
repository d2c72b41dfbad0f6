// Package openfiles tells how many files and sockets this process may have open, and when it has run out.
package openfiles

import (
	"errors"
	"net"
	"strings"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/errno"
)

// AreExhausted reports whether err says that this process or the system can open no further file.
func AreExhausted(err error) bool {
	if lookup, isLookup := errors.AsType[*net.DNSError](err); isLookup { // It keeps only the text of its cause.
		return strings.Contains(lookup.Err, syscall.EMFILE.Error())
	}
	code := errno.Of(err)
	return code == syscall.EMFILE || code == syscall.ENFILE
}
