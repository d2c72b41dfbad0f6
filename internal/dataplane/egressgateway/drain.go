package egressgateway

import (
	"context"
	"os"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// bodyTime is the extra time that a gateway that is shutting down allows for the body of the last
// response that it has waited for.
const bodyTime = 5 * time.Second

// drain lets open connections finish, until awaitDrainEnd returns or a second signal arrives. The
// gateway keeps extending its leases meanwhile.
func (p *process) drain(stop <-chan os.Signal) {
	p.stopping.Store(true)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	p.running.Go(func() {
		defer cancel()
		p.o.awaitDrainEnd(ctx, clock.RealClock{}, p.gateway.HasUnansweredRequests)
	})

	p.running.Go(func() {
		select {
		case <-stop:
			cancel()
		case <-ctx.Done():
		}
		p.gateway.CutAll()
	})

	if p.server.Shutdown(ctx) != nil {
		p.log.Info("the remaining connections were closed")
	}
}

// awaitDrainEnd blocks for --drain-timeout, or until ctx ends. A request can wait in the gateway's
// queue for longer than that, and would be lost. So the drain continues while requests are waiting,
// for up to --request-drain-timeout in total.
func (o *options) awaitDrainEnd(ctx context.Context, c clock.Clock, requestsWait func() bool) {
	began, lasts := c.Now(), o.drain
	for {
		if requestsWait() {
			lasts = max(lasts, min(c.Since(began)+bodyTime, o.requestDrain))
		}
		if !timing.Wait(ctx, c, nil, began.Add(lasts)) {
			return
		}
	}
}
