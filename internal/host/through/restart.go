package through

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// restartWait is shorter than the ten seconds for which many clients wait.
const restartWait, restartPoll = 8 * time.Second, 250 * time.Millisecond

// AwaitRestart returns a DialFunc that waits a few seconds for a gateway that is down. A crawler
// would otherwise use up its retries at once.
func AwaitRestart(dial DialFunc, c client.Credentials) DialFunc {
	return func(ctx context.Context) (net.Conn, error) {
		end := time.Now().Add(restartWait)
		conn, err := dial(ctx)
		if !mayBeRestarting(err) {
			return conn, err
		}

		waiting, cancel := context.WithDeadline(ctx, end)
		defer cancel()

		for {
			select {
			case <-waiting.Done():
				return nil, err
			case <-time.After(restartPoll):
			}

			// A new gateway accepts connections before it can serve them.
			if !mayBeRestarting(Check(waiting, dial, c)) && waiting.Err() == nil {
				return dial(ctx)
			}
		}
	}
}

// mayBeRestarting is false for nil, and for errors that waiting does not fix, such as an untrusted
// certificate.
func mayBeRestarting(err error) bool {
	if rejected, ok := errors.AsType[*RejectedError](err); ok {
		return rejected.Code == "not_ready"
	}
	// The published port of a stopped container accepts a connection and closes it.
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	return closed || errors.As(err, new(*net.OpError))
}
