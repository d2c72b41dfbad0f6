package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

const (
	// loginCheckPause keeps a client with a wrong password from causing a check for each request.
	loginCheckPause = time.Second
	// loginCheckTimeout bounds one check.
	loginCheckTimeout = 10 * time.Second
)

var errRevoked = errors.New("the gateway no longer accepts this run's credentials; its token was probably deleted or replaced")

// watchRevocation tries the run's own credentials whenever those of a client have been rejected,
// because a client can also have a wrong password. It calls revoked at most once. stop blocks until
// the last rejection has been checked.
func watchRevocation(ctx context.Context, run through.Run, rejected <-chan struct{}, revoked func()) (stop func()) {
	ending, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for isLast := false; !isLast; {
			select {
			case <-ending:
				isLast = true
			case <-time.After(loginCheckPause):
			}

			select {
			case <-rejected:
				if isRevoked(ctx, run) {
					revoked()
					return
				}
			default:
			}
		}
	}()

	return func() {
		close(ending)
		<-ended
	}
}

// noteRevocation gives a run with --give-up-after up at once, because no further page can come.
func (o *Options) noteRevocation(ctx context.Context, w *watch) {
	w.revoked.Store(true)
	w.monitor.MarkRevoked()
	fmt.Fprintln(o.Notes, "epx:", errRevoked)
	if o.unattended.giveUpAfter > 0 && !w.gaveUp.Swap(true) {
		go w.giveUp(ctx)
	}
}

func isRevoked(ctx context.Context, run through.Run) bool {
	ctx, cancel := context.WithTimeout(ctx, loginCheckTimeout)
	defer cancel()
	rejection, isRejected := errors.AsType[*through.RejectedError](through.Check(ctx, run.Dial, run.Credentials))
	return isRejected && rejection.Code == gatewayapi.CodeInvalidCredentials
}
