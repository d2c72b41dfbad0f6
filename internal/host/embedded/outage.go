package embedded

import (
	"context"
	"fmt"
	"time"
)

const outagePoll = 2 * time.Second

// ReportOutages tells Options.Notify when all proxies that match selector have failed their last
// probe, and when one works again. Requests wait for minutes meanwhile, so their client shows no
// error. It needs Options.KeepFailures, and runs until stop is called.
func (in *Instance) ReportOutages(ctx context.Context, selector map[string]string) (stop func()) {
	return in.run(ctx, func(ctx context.Context) error {
		reported := false
		for tick := time.Tick(outagePoll); ; {
			select {
			case <-ctx.Done():
				return nil
			case <-tick:
			}

			proxies := in.uncordoned(selector)
			allFail := in.probes.allFail(proxies)
			switch {
			case allFail && !reported:
				f := in.probes.failuresOf(proxies)
				in.o.Notify(fmt.Sprintf("epx: no proxy passes its health check; %d of %d failed like this: %s",
					f.Alike, f.Proxies, f.Message))
			case !allFail && reported:
				in.o.Notify("epx: a proxy passes its health check again")
			}
			reported = allFail
		}
	})
}
