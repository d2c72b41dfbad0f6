package provider

import (
	"errors"
	"fmt"
	"time"
)

// The classes of errors. Every error of a provider carries exactly one; see Class.
var (
	// ErrNotFound confirms that the instance is absent.
	ErrNotFound = errors.New("not found")
	// ErrQuotaExceeded means that a quota has to be raised or freed up first. The call is retried
	// at long intervals.
	ErrQuotaExceeded = errors.New("quota exceeded")
	// ErrTransient means that the call may succeed later. It is retried with backoff, or after the
	// error's RetryAfter.
	ErrTransient = errors.New("transient")
	// ErrPermanent means that the call cannot succeed until the Proxy or the provider's
	// configuration changes.
	ErrPermanent = errors.New("permanent")
	// ErrConflict means that a resource of another owner has the instance's ID.
	ErrConflict = errors.New("conflict")
	// ErrDenied means that the backend denies the operator all access. It is a problem of the
	// backend, not of a single Proxy.
	ErrDenied = errors.New("denied")
)

// Reasons that an error may carry. The error's reason becomes the reason of the Proxy's Provisioned
// condition.
const (
	ReasonScopeMismatch    = "ScopeMismatch"
	ReasonOpenProxyRefused = "OpenProxyRefused"
	// ReasonAttemptMismatch means that the existing instance is from another creation attempt of
	// the same Proxy.
	ReasonAttemptMismatch = "AttemptMismatch"
	// ReasonAbsenceUnproven comes with ErrConflict from Get. A resource of another owner has the
	// ID, but a Create that was sent for the Proxy could still take effect, so the Proxy's own
	// instance is not confirmed to be absent yet.
	ReasonAbsenceUnproven = "AbsenceUnproven"
	// ReasonWindowClosed means that Create was not sent, because Ref.RequestedAt is too long ago
	// (see Window).
	ReasonWindowClosed = "WindowClosed"
	// ReasonUnreachable comes with ErrTransient. The part of the backend that the call is for does
	// not respond.
	ReasonUnreachable = "Unreachable"
	// ReasonBusy comes with ErrTransient. The call was not made because too many calls are in
	// flight or, if RetryAfter is set, to stay within the rate limit. This is not a failure of the
	// backend, and the call should be retried soon.
	ReasonBusy = "Busy"
	// ReasonCreatedWithoutCredentials comes with ErrPermanent from UpdateCredentials. The instance
	// was created without authentication, and has to be replaced to get it.
	ReasonCreatedWithoutCredentials = "CreatedWithoutCredentials"
)

// Error is an error of one provider call. Its text never holds cloud-init or credentials.
type Error struct {
	// Class is one of the error classes of this package, such as ErrTransient.
	Class error
	// Op is plan, create, get, delete, list or updatecredentials.
	Op string
	// Provider is the provider's name in the configuration, not its type.
	Provider string
	// ID of the instance, empty for plan and list.
	ID string
	// Reason, if set, becomes the reason of the Proxy's Provisioned condition.
	Reason string
	// RetryAfter, if positive, is how long the caller should wait before it retries.
	RetryAfter time.Duration
	// Err is the cause. Its chain contains the backend's own error.
	Err error
}

// Error names the provider, the operation, the instance and what happened.
func (e *Error) Error() string {
	if e.ID == "" {
		return fmt.Sprintf("provider %s: %s: %v", e.Provider, e.Op, e.Err)
	}
	return fmt.Sprintf("provider %s: %s %s: %v", e.Provider, e.Op, e.ID, e.Err)
}

// Unwrap makes both the class and the cause visible to errors.Is and errors.As.
func (e *Error) Unwrap() []error { return []error{e.Class, e.Err} }

// Wrap returns an error of the given class. A nil err is replaced by the class itself.
func Wrap(class error, op, providerName, id string, err error) *Error {
	if err == nil {
		err = class
	}
	return &Error{Class: class, Op: op, Provider: providerName, ID: id, Err: err}
}

// WithReason sets the reason and returns e.
func (e *Error) WithReason(reason string) *Error { e.Reason = reason; return e }

// WithRetryAfter sets the delay and returns e.
func (e *Error) WithRetryAfter(d time.Duration) *Error { e.RetryAfter = d; return e }

// Class returns the class of the outermost *Error in the chain of err. It returns ErrTransient for
// any other error, and nil for nil.
func Class(err error) error {
	if err == nil {
		return nil
	}
	var e *Error
	if errors.As(err, &e) && e.Class != nil {
		return e.Class
	}
	return ErrTransient
}

// ClassName returns the class of err as a metric label: ok, not_found, quota_exceeded, transient,
// permanent, conflict or denied.
func ClassName(err error) string {
	switch Class(err) {
	case nil:
		return "ok"
	case ErrNotFound:
		return "not_found"
	case ErrQuotaExceeded:
		return "quota_exceeded"
	case ErrPermanent:
		return "permanent"
	case ErrConflict:
		return "conflict"
	case ErrDenied:
		return "denied"
	}
	return "transient"
}

// Reason returns the reason that err carries, "" for none.
func Reason(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Reason
	}
	return ""
}

// RetryAfter returns the delay that err carries, 0 for none.
func RetryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.RetryAfter
	}
	return 0
}

// Cause returns the message of err without the names of the provider and the operation. It is for
// status conditions, where both are already evident.
func Cause(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Err.Error()
	}
	return err.Error()
}
