package client

import (
	"context"
	"errors"
	"net/http"
)

// Release ends the lease: Done is closed and renewal has ended when it returns, whatever it returns. It blocks until the
// server knows, retries trouble for 10 s, and ends early with ctx's error. After an error it may be called again; otherwise
// the lease expires by itself. Releasing a lease that is released or lost is no error.
func (l *Lease) Release(ctx context.Context) error {
	l.end(ErrReleased)
	// The renewal's context has ended, so this takes no time worth mentioning.
	<-l.stopped
	select {
	case <-l.releasing:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { l.releasing <- struct{}{} }()
	if why := l.Err(); l.released || errors.Is(why, ErrUnknownLease) || errors.Is(why, ErrProxyGone) || errors.Is(why, ErrEpochChanged) {
		return nil
	}
	_, err := l.c.do(ctx, call{method: http.MethodDelete, path: leasePath(l.id)}, http.StatusNoContent)
	l.released = err == nil
	return err
}
