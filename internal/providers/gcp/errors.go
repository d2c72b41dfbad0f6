package gcp

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"google.golang.org/api/googleapi"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// verdict is the classification of a failed request: its error class, an optional reason, and the
// delay before a retry.
type verdict struct {
	class  error
	reason string
	retry  time.Duration
}

// classify maps a failure to an error class. The first matching row applies. A known code is a code
// in the table meanings.
//
//	the caller's context ended          transient
//	no credentials, 401                 denied, which affects the whole provider and not only one Proxy
//	the zone does not exist             permanent; Get and Delete treat the instance as absent instead
//	no response                         transient, Unreachable
//	403 for a rate limit or a quota     transient or quota exceeded, according to meanings
//	403                                 permanent on a write, denied on a read
//	404 on a creation, with a reason    permanent: the zone, image or network does not exist
//	any other 404                       transient: callers handle a missing resource themselves, and a 404 without
//	                                    a reason does not come from the API
//	409                                 transient
//	412                                 permanent: a policy forbids the request
//	5xx with a known capacity code      quota exceeded
//	429, 408, 5xx                       transient, after the delay that the server asks for
//	400 and other 4xx                   the class of a known code, otherwise permanent
//	an operation's errors               the class of a known code, otherwise by HTTP status, otherwise transient
//
// A 403 on a creation fails only that Proxy, so that one tenant's inaccessible image cannot stop
// the whole provider.
func classify(err error) verdict {
	call, _ := errors.AsType[*callError](err)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return verdict{class: provider.ErrTransient}
	}
	if _, ok := errors.AsType[*credentialsError](err); ok {
		return verdict{class: provider.ErrDenied}
	}
	if _, ok := errors.AsType[*foreignRuleError](err); ok {
		return verdict{class: provider.ErrPermanent}
	}
	if _, ok := errors.AsType[*noZoneError](err); ok {
		return verdict{class: provider.ErrPermanent}
	}

	if o, ok := errors.AsType[*operationError](err); ok {
		if class := meant(o.codes); class != nil {
			return verdict{class: class}
		}
		return ofStatus(o.status, verbCreate, o.codes)
	}

	if answer, ok := errors.AsType[*googleapi.Error](err); ok {
		var v verb
		if call != nil {
			v = call.verb
		}

		meaning := ofStatus(answer.Code, v, reasonsOf(answer))
		if errors.Is(meaning.class, provider.ErrTransient) {
			meaning.retry = cloudvm.RetryAfter(answer.Header.Get("Retry-After"))
		}
		return meaning
	}

	if _, ok := errors.AsType[*url.Error](err); ok {
		return verdict{class: provider.ErrTransient, reason: provider.ReasonUnreachable}
	}
	return verdict{class: provider.ErrTransient}
}

// refusedForGood reports whether the API has rejected a request for its form or for a missing
// permission, so that a retry cannot help.
func refusedForGood(err error) bool {
	answer, ok := errors.AsType[*googleapi.Error](err)
	if !ok || answer.Code == http.StatusUnauthorized {
		return false
	}
	class := classify(err).class
	return errors.Is(class, provider.ErrPermanent) || errors.Is(class, provider.ErrDenied)
}

func ofStatus(code int, v verb, reasons []string) verdict {
	switch {
	case code == http.StatusUnauthorized:
		return verdict{class: provider.ErrDenied}
	case code == http.StatusForbidden:
		if class := meant(reasons); errors.Is(class, provider.ErrTransient) ||
			errors.Is(class, provider.ErrQuotaExceeded) {
			return verdict{class: class}
		}
		if v == verbGet || v == verbList {
			return verdict{class: provider.ErrDenied}
		}
		return verdict{class: provider.ErrPermanent}
	case code == http.StatusNotFound && (v != verbCreate || len(reasons) == 0),
		code == http.StatusConflict, code == http.StatusRequestTimeout, code == http.StatusTooManyRequests, code >= 500:
		if class := meant(reasons); code >= 500 && errors.Is(class, provider.ErrQuotaExceeded) {
			return verdict{class: class}
		}
		return verdict{class: provider.ErrTransient}
	case code == http.StatusPreconditionFailed:
		return verdict{class: provider.ErrPermanent}
	case code >= 400:
		if class := meant(reasons); class != nil {
			return verdict{class: class}
		}
		return verdict{class: provider.ErrPermanent}
	}
	return verdict{class: provider.ErrTransient}
}

func reasonsOf(e *googleapi.Error) []string {
	var all []string
	for _, item := range e.Errors {
		all = append(all, item.Reason)
	}
	return all
}
