package through

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// restartingGateway fails with err for the time down, and is ready a second later.
func restartingGateway(err error, down time.Duration) DialFunc {
	back := time.Now().Add(down)
	return func(context.Context) (net.Conn, error) {
		if time.Now().Before(back) {
			return nil, err
		}

		code := "no_match"
		if time.Since(back) < time.Second {
			code = "not_ready"
		}

		near, far := net.Pipe()
		go func() {
			http.ReadRequest(bufio.NewReader(far))
			fmt.Fprintf(far, "HTTP/1.1 503 %s\r\n\r\n", code)
		}()
		return near, nil
	}
}

func TestAwaitRestart(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	untrusted := errors.New("another key")
	for name, c := range map[string]struct {
		err, want  error
		down, took time.Duration
	}{
		"a restart":        {err: refused, down: 3 * time.Second, took: 4 * time.Second},
		"a stopped host":   {err: refused, down: time.Hour, want: refused, took: restartWait},
		"an untrusted key": {err: untrusted, down: time.Hour, want: untrusted},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := Check(t.Context(), AwaitRestart(restartingGateway(c.err, c.down), client.Credentials{}),
				client.Credentials{})
			if took := time.Since(began); !errors.Is(err, c.want) || took != c.took {
				t.Errorf("%s: %v after %s of simulated time, want %v after %s", name, err, took, c.want, c.took)
			}
		})
	}
}
