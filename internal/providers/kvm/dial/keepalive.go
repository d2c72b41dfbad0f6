package dial

import (
	"time"

	"golang.org/x/crypto/ssh"
	"k8s.io/utils/clock"
)

// keepaliveEvery is both the interval between SSH keepalives and the timeout for the response. TCP
// alone can take 15 minutes after the last write to notice that a host has lost power.
const keepaliveEvery = 15 * time.Second

// keepalive sends periodic requests and closes the TCP connection if the host does not respond within
// the interval, which unblocks pending reads. It returns when the connection has ended for any reason.
func (c *conn) keepalive(client *ssh.Client, clk clock.WithTickerAndDelayedExecution) {
	tick := clk.NewTicker(keepaliveEvery)
	defer tick.Stop()

	for {
		select {
		case <-c.gone:
			return
		case <-c.stop:
			return
		case <-tick.C():
		}

		bound := clk.AfterFunc(keepaliveEvery, func() { _ = c.tcp.Close() })
		// Any response shows that the host is alive, including the rejection that servers send for
		// unknown requests.
		_, _, err := client.SendRequest("keepalive@openssh.com", true, nil)
		bound.Stop()
		if err != nil {
			_ = c.tcp.Close()
			return
		}
	}
}
