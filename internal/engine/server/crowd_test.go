package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// A crowd in another process has more connections than there are slots. Clients with a token still
// get through.
func TestACrowdKeepsNobodyOut(t *testing.T) {
	const size = 96
	for name, text := range map[string]string{
		"idle":         "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n",
		"half headers": "POST /v1/leases HTTP/1.1\r\nHost:",
		"half a body":  strings.Replace(post(`{}`), "Content-Length: 2", "Content-Length: 50", 1),
		"refused":      unauthenticated(),
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, func(o *Options) {
				o.MaxConnections, o.ReadTimeout = size, brief
				// Connections without a request are closed only if other clients need their slots.
				o.ReadHeaderTimeout, o.IdleTimeout = time.Minute, time.Minute
			})
			f.put("a")

			disperse := gather(t, f, "stubborn", size, text)
			var good sync.WaitGroup
			for range 4 {
				good.Go(func() {
					for range 5 {
						if err := leaseAlone(f); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}

			good.Wait()
			if lost := disperse(); lost < size {
				t.Errorf("the crowd lost %d connections", lost)
			}
			if n := f.ledger.Live(); n != 20 {
				t.Errorf("%d live leases, want those of the good clients", n)
			}
		})
	}
}

// leaseAlone gets a lease on a connection of its own.
func leaseAlone(f *fixture) error {
	conn, err := net.Dial("tcp", f.addr)
	if err != nil {
		return err
	}
	defer conn.Close()

	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, post(`{}`)); err != nil {
		return err
	}

	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusCreated {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}
