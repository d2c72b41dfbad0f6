package embedded

import (
	"context"
	"time"
)

// reportTimeout bounds the wait for a gateway that has failed, and so takes no request for a report.
const reportTimeout = 3 * time.Second

// AwaitReport makes the gateway report at once, and returns when the API has its latest findings.
func (in *Instance) AwaitReport(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()

	sent := make(chan struct{})
	select {
	case in.reportRequests <- sent:
	case <-ctx.Done():
	}

	select {
	case <-sent:
	case <-ctx.Done():
	}
}
