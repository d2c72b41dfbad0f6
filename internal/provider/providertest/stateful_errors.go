package providertest

import (
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// classes maps the backend's errors to error classes, for both failed requests and failed
// operations. The first match wins.
var classes = []struct{ err, class error }{
	{errAbsent, provider.ErrNotFound},
	{errCapacity, provider.ErrQuotaExceeded},
	{errExists, provider.ErrTransient}, // The name is taken by an instance that is not visible yet.
	{errUnreachable, provider.ErrTransient},
	{errTimeout, provider.ErrTransient},
	{provider.ErrQuotaExceeded, provider.ErrQuotaExceeded},
	{provider.ErrPermanent, provider.ErrPermanent},
	{provider.ErrConflict, provider.ErrConflict},
	{provider.ErrDenied, provider.ErrDenied},
}

// wrap converts a backend error to a provider error, and returns nil for nil. errAbsent becomes
// ErrNotFound, so a caller may pass errAbsent only after it has confirmed that the instance is absent.
func (s *Stateful) wrap(op, id string, err error) error {
	if err == nil {
		return nil
	}

	class := provider.ErrTransient
	for _, c := range classes {
		if errors.Is(err, c.err) {
			class = c.class
			break
		}
	}

	wrapped := provider.Wrap(class, op, s.name, id, err)
	if reason := provider.Reason(err); reason != "" {
		wrapped = wrapped.WithReason(reason)
	}

	if a, ok := errors.AsType[asked](err); ok {
		wrapped = wrapped.WithRetryAfter(a.delay)
	}
	return wrapped
}

// causeOf returns the underlying error of a *provider.Error, or err itself for any other error.
func causeOf(err error) error {
	if e, ok := errors.AsType[*provider.Error](err); ok {
		return e.Err
	}
	return err
}
