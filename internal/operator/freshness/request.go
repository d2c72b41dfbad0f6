package freshness

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	// watchTimeout bounds the wait for a watch to begin. The API server queues one for at most 15 s.
	watchTimeout = 20 * time.Second
	// listTimeout is twice the time after which the API server gives up a list by default.
	listTimeout = 2 * time.Minute
	// minRetry is the shortest pause before a request is repeated, not counting jitter.
	minRetry = time.Second
	// maxRetry is the longest pause before a request is repeated, not counting jitter.
	maxRetry = 30 * time.Second
	// maxStartupRefusals is how many 401, 403 or 404 responses in a row are retried, on the
	// assumption that the API server has just started and has not read its roles and CRDs yet.
	maxStartupRefusals = 8
)

var errNoResponse = errors.New("the API server has not responded")

// send makes one request, and cancels it if it gets no response within timeout. A watch outlasts the
// call, so its context can have no deadline.
func send[T any](
	ctx context.Context,
	cancel context.CancelCauseFunc,
	timeout time.Duration,
	request func(context.Context) (T, error),
) (T, error) {
	timer := time.AfterFunc(timeout, func() { cancel(errNoResponse) })
	result, err := request(context.WithValue(ctx, repeatedByCaller{}, true))
	if !timer.Stop() && err != nil {
		err = fmt.Errorf("%w within %s", errNoResponse, timeout)
	}
	return result, err
}

// repeat retries a request until the API server is available to handle it, or until ctx ends. The
// informer would retry too, but with a backoff that grows to a minute while the API server is
// intermittently down.
func repeat[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for refusals := 0; ; {
		result, err := request()
		switch {
		case isUnavailable(err):
			refusals = 0
		case isRefusal(err) && refusals < maxStartupRefusals:
			refusals++
		default:
			return result, err
		}

		seconds, _ := apierrors.SuggestsClientDelay(err)
		pause := min(max(time.Duration(seconds)*time.Second, minRetry), maxRetry)
		select {
		case <-time.After(wait.Jitter(pause, 0.5)):
		case <-ctx.Done():
			return result, errRelist()
		}
	}
}

// isUnavailable reports whether err means that the API server has done no work for the request, so
// that repeating the request soon adds little load.
func isUnavailable(err error) bool {
	if _, unreachable := errors.AsType[*url.Error](err); unreachable || errors.Is(err, errNoResponse) {
		return true
	}

	var status apierrors.APIStatus
	if !errors.As(err, &status) {
		return false
	}
	code := status.Status().Code
	return code == http.StatusTooManyRequests || code == http.StatusBadGateway || code == http.StatusServiceUnavailable
}

func isRefusal(err error) bool {
	return apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err) || apierrors.IsNotFound(err)
}

// isBrokenStream reports whether a watch's error comes from the client and not from the server,
// because the client could not read the next event.
func isBrokenStream(err error) bool { return apierrors.HasStatusCause(err, "ClientWatchDecoding") }

// repeatedByCaller is the context key that marks an informer's request. This package retries such a
// request itself, so client-go must not.
type repeatedByCaller struct{}

// Transport wraps the transport to the API server, so that a Tracker learns at once why a list is
// refused. The client would obey Retry-After ten times first, which can take five minutes. The
// Tracker obeys the same delay, which the response's body repeats. Other requests are unchanged.
func Transport(next http.RoundTripper) http.RoundTripper { return withoutRetries{next} }

type withoutRetries struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t withoutRetries) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err == nil && r.Context().Value(repeatedByCaller{}) != nil {
		resp.Header.Del("Retry-After")
	}
	return resp, err
}

// WrappedRoundTripper returns the wrapped transport, so that client-go can reach its connections.
func (t withoutRetries) WrappedRoundTripper() http.RoundTripper { return t.next }
