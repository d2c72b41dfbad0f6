package instrument

import (
	"errors"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// ShutError is in the error chain of every call that a tripped circuit breaker rejected, and of the call
// that tripped the breaker. Its text names the backend and quotes the backend's error. The text appears
// in the condition of every waiting Proxy, so it contains no times or counts, and is the same for all
// callers while the breaker stays tripped. The accompanying retry delay is the breaker's backoff, not a
// delay that the backend requested. An earlier retry is rejected without contacting the backend.
type ShutError struct {
	text string
	err  error
}

// Error names the backend and says why calls to it are rejected.
func (e *ShutError) Error() string { return e.text }

// Unwrap returns the backend's own error, or nil if the call was rejected without contacting the
// backend.
func (e *ShutError) Unwrap() error { return e.err }

// IsShut reports whether err comes from a call that a tripped circuit breaker rejected, or that
// tripped the breaker.
func IsShut(err error) bool {
	_, ok := errors.AsType[*ShutError](err)
	return ok
}

// HasGate reports whether p has circuit breakers, that is, whether it is wrapped by WithGuard.
func HasGate(p provider.Provider) bool { return guardOf(p) != nil }

// named returns the phrase by which error messages refer to a backend.
func named(name string) string {
	switch name {
	case listTarget:
		return "the provider's list API"
	case "":
		return "the provider"
	}
	return "backend " + name
}

// refuse builds the error for a rejected call. If the call was made and its failure tripped the
// circuit breaker, err is its own error.
func (g *guarded) refuse(op, id, name string, why refusal, err error) *provider.Error {
	class, reason, verb := provider.ErrTransient, provider.ReasonUnreachable, "did not respond"
	switch why.shut {
	case shutNot:
		err := fmt.Errorf("%s is busy: the limit of concurrent calls is reached", named(name))
		return provider.Wrap(class, op, g.name, id, err).WithReason(provider.ReasonBusy)
	case shutDenied:
		class, reason, verb = provider.ErrDenied, "", "denied the operator access"
	case shutSilent:
	}

	text := named(name) + " " + verb
	if why.cause != "" {
		text += " (" + why.cause + ")"
	}
	text += "; the operator retries periodically"
	return provider.Wrap(class, op, g.name, id, &ShutError{text, err}).WithReason(reason).WithRetryAfter(why.wait)
}
