package cloudvm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// ErrNotAList reports a successful response that lacks the fields of a list. SDKs decode such a
// response as an empty list, which would make the instances appear to be gone.
var ErrNotAList = errors.New("the response is not a list of the API")

// RenewalAdvice is added to the error of a request whose credentials the cloud has rejected.
const RenewalAdvice = "if the credentials have expired, renew them, and repeat epx create provider if it copied them"

// ResponseError describes a failed request. It is in the chain of the errors of API.Do.
type ResponseError struct {
	// Status is 0 if there was no response.
	Status int
	// Code is the cloud's error code, if it sent one.
	Code string

	text string
	err  error
}

func (e *ResponseError) Error() string { return e.text }

// Unwrap returns the error of the SDK.
func (e *ResponseError) Unwrap() error { return e.err }

// Response returns the ResponseError in the chain of err, or a zero one.
func Response(err error) *ResponseError {
	if e, ok := errors.AsType[*ResponseError](err); ok {
		return e
	}
	return &ResponseError{}
}

func (a *API) classify(ctx context.Context, r Request, x *exchange, err error) *provider.Error {
	e := Classified(provider.ErrTransient, nil)
	cause := &ResponseError{Status: x.status, err: err}
	text := err.Error()
	if x.status >= http.StatusMultipleChoices {
		code, message, class := a.account.Explain(err)
		if x.html {
			code, message = "", "" // For an HTML error page, SDKs return the markup as the message, or make up a code.
		}
		cause.Code, e.Class = code, cmp.Or(class, classOfStatus(x.status, r.Write))
		if text = fmt.Sprintf("%d %s", x.status, cmp.Or(message, http.StatusText(x.status))); code != "" {
			text += " (" + code + ")"
		}
		if x.status == http.StatusUnauthorized {
			text += "; " + RenewalAdvice
		}
		if e.Class == provider.ErrTransient {
			e.RetryAfter = retryAfter(x)
		}
	} else if x.unanswered && ctx.Err() == nil {
		e.Reason = provider.ReasonUnreachable
		if u, ok := errors.AsType[*url.Error](err); ok {
			text = u.Err.Error()
		}
	}

	cause.text = calllog.Redact(ctx, r.Name+": "+text)
	e.Err = cause
	return e
}

// classOfStatus classifies a response whose error code is not in the driver's table.
func classOfStatus(status int, write bool) error {
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden && !write:
		return provider.ErrDenied
	case status == http.StatusNotFound && !write, status == http.StatusRequestTimeout, status == http.StatusConflict,
		status == http.StatusLocked, status == http.StatusTooManyRequests, status/100 != 4:
		return provider.ErrTransient
	}
	return provider.ErrPermanent
}

// RetryAfter reads a Retry-After header in seconds, and returns 0 for any other value. The result
// is at most an hour, because a longer wait would look like a fault of the operator.
func RetryAfter(header string) time.Duration {
	// It returns 0 for bad syntax, and clamps what is out of range.
	seconds, _ := strconv.ParseInt(strings.TrimSpace(header), 10, 64)
	return time.Duration(min(max(seconds, 0), 3600)) * time.Second
}

func retryAfter(x *exchange) time.Duration {
	if wait := RetryAfter(x.retryAfter); wait > 0 {
		return wait
	}
	if x.status == http.StatusTooManyRequests {
		return 10 * time.Second // Hetzner sends only the time at which its whole bucket is full again.
	}
	return 0
}
