package local

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

var (
	// errForeignFile means that a file has the name of an instance's state file but is not a valid
	// state file of this host.
	errForeignFile = errors.New("the existing file is not an instance record of this provider")
	// errReplaced means that the configured path no longer leads to the state directory that the
	// provider opened at startup.
	errReplaced = errors.New("the state directory was replaced; restore it, or restart the operator to use the new one")
	// errPoolFull means that every address of the pool is in use by an instance.
	errPoolFull = errors.New(provider.NoFreeAddress)
	// errUnusable means that the pool has free addresses, but the host cannot bind to them.
	errUnusable = errors.New("no address of the pool can be used")
)

// fail wraps an error from this host in a provider.Error. classOf is the only place that maps such
// errors to error classes.
func (p *Provider) fail(op, id string, err error) *provider.Error {
	return provider.Wrap(classOf(err), op, p.name, id, err)
}

func classOf(err error) error {
	switch {
	case errors.Is(err, errForeignFile):
		return provider.ErrConflict
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT), // out of disk space
		errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE), // out of file descriptors
		errors.Is(err, unix.EAGAIN), // fork returns EAGAIN at the process limit
		errors.Is(err, errPoolFull):
		return provider.ErrQuotaExceeded
	case errors.Is(err, errUnusable) && errors.Is(err, fs.ErrPermission):
		// The Proxy asks for a port below 1024. That is an error of this one Proxy, so it must not
		// count as ErrDenied for the whole provider.
		return provider.ErrPermanent
	case errors.Is(err, errUnusable):
		return provider.ErrTransient
	case errors.Is(err, fs.ErrPermission):
		return provider.ErrDenied
	}
	return provider.ErrTransient
}
