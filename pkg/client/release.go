package client

import (
	"context"
	"errors"
	"net/http"
)

// Release ends the lease. When it returns, even with an error, Done is closed and renewal has
// stopped. It blocks until the server confirms the release, retries transient failures for 10 s,
// and returns the context's error if ctx ends first. After an error, call it again or let the lease
// expire. Releasing a lease that is already released or lost is not an error.
func (l *Lease) Release(ctx context.Context) error {
	l.end(ErrReleased)
	// l.end has canceled the renewal goroutine, so this wait is short.
	<-l.stopped
	select {
	case <-l.releasing:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { l.releasing <- struct{}{} }()

	if why := l.Err(); l.released || errors.Is(why, ErrUnknownLease) ||
		errors.Is(why, ErrProxyGone) || errors.Is(why, ErrEpochChanged) {
		return nil
	}

	_, err := l.c.do(ctx, call{method: http.MethodDelete, path: leasePath(l.id)}, http.StatusNoContent)
	l.released = err == nil
	return err
}
