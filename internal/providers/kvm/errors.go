package kvm

import (
	"context"
	"errors"
	"time"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/baseimage"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/dial"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// codes maps libvirt error codes to the provider's error classes. Codes that are not listed are
// transient, because most problems on a host are temporary.
//
// Callers handle "not found" for the domain or volume that they asked for, so that error never gets
// here. Error messages are never parsed. A full pool, for example, is detected from the pool's free
// space (see Plan and explainFull).
var codes = map[libvirt.ErrorNumber]error{
	// The host denies access or forbids the operation. That affects the whole host, not a single Proxy.
	libvirt.ErrAuthFailed:      provider.ErrDenied,
	libvirt.ErrAuthCancelled:   provider.ErrDenied,
	libvirt.ErrAuthUnavailable: provider.ErrDenied,
	libvirt.ErrAccessDenied:    provider.ErrDenied,
	libvirt.ErrOperationDenied: provider.ErrDenied,
	// The request is impossible with this configuration. A missing pool or network is deliberately
	// not listed: an administrator may be about to start it, and after a permanent error the
	// operator would not retry until the Proxy's spec changed.
	libvirt.ErrXMLError:             provider.ErrPermanent,
	libvirt.ErrXMLDetail:            provider.ErrPermanent,
	libvirt.ErrXMLInvalidSchema:     provider.ErrPermanent,
	libvirt.ErrConfigUnsupported:    provider.ErrPermanent,
	libvirt.ErrInvalidArg:           provider.ErrPermanent,
	libvirt.ErrNoSupport:            provider.ErrPermanent,
	libvirt.ErrArgumentUnsupported:  provider.ErrPermanent,
	libvirt.ErrOperationUnsupported: provider.ErrPermanent,
	libvirt.ErrOsType:               provider.ErrPermanent,
	libvirt.ErrInvalidNetwork:       provider.ErrPermanent,
	libvirt.ErrNoMemory:             provider.ErrQuotaExceeded,
}

// silentRest is how long a host is not dialed again after a connection attempt timed out. Otherwise
// calls that query all hosts, such as ListByTag, would wait for that host every time.
const silentRest = 10 * time.Second

// refusals is the set of dial failure reasons that a retry does not fix: problems with the SSH key
// or the host key.
var refusals = map[string]bool{
	dial.SSHAuthFailed: true, dial.HostKeyUnknown: true, dial.HostKeyMismatch: true, dial.HostKeyRevoked: true,
	dial.KeyUnreadable: true, dial.KnownHostsUnreadable: true,
}

// classify returns the reason and the provider error class for a failure:
//
//	SSH refusal, or a different host responded   denied
//	connection failed or was lost                transient, reason Unreachable
//	no response in time                          transient, reason Unreachable (no reason if one hung domain may be the cause)
//	the caller's context ended                   transient
//	an error response from libvirt               see codes
func classify(err error) (reason string, class error) {
	// An error that is already classified, for example from a base image download, keeps its class
	// and reason.
	if e, ok := errors.AsType[*provider.Error](err); ok {
		return e.Reason, e.Class
	}

	for _, class := range []error{provider.ErrQuotaExceeded, provider.ErrPermanent, provider.ErrDenied} {
		if errors.Is(err, class) {
			return "", class
		}
	}

	if e, ok := errors.AsType[*dial.Error](err); ok {
		if refusals[e.Reason] {
			return "", provider.ErrDenied
		}
		return provider.ReasonUnreachable, provider.ErrTransient
	}
	if _, ok := errors.AsType[*session.MismatchError](err); ok {
		return "", provider.ErrDenied
	}
	if e, ok := errors.AsType[*noAnswerError](err); ok && e.domain {
		return "", provider.ErrTransient
	}

	if _, ok := errors.AsType[*noAnswerError](err); ok || session.Lost(err) || session.Unopened(err) {
		return provider.ReasonUnreachable, provider.ErrTransient
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return "", provider.ErrTransient
	}
	if e, ok := errors.AsType[libvirt.Error](err); ok {
		if class := codes[libvirt.ErrorNumber(e.Code)]; class != nil { //nolint:gosec // libvirt's enum values are small and not negative
			return "", class
		}
		return "", provider.ErrTransient
	}

	if e, ok := errors.AsType[*poolError](err); ok && !e.passing {
		return "", provider.ErrPermanent
	}
	return "", provider.ErrTransient
}

// fail classifies err and wraps it in the *provider.Error that the provider's methods return.
func (p *Provider) fail(op, id string, err error) *provider.Error {
	reason, class := classify(err)
	return provider.Wrap(class, op, p.name, id, said(err)).WithReason(reason).WithRetryAfter(retryAfter(err))
}

// downloadPoll is how soon the caller is told to retry while a base image is being downloaded.
const downloadPoll = 10 * time.Second

// retryAfter returns the retry delay for a running or failed base image download, and 0 for any
// other error.
func retryAfter(err error) time.Duration {
	if _, ok := errors.AsType[*baseimage.Progress](err); ok {
		return downloadPoll
	}
	if f, ok := errors.AsType[*baseimage.Failure](err); ok {
		return f.RetryAfter
	}
	return 0
}

func said(err error) error { return message.Wrap(err.Error(), err) }
