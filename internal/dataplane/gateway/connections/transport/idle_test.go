package transport

import (
	"fmt"
	"testing"
)

type quietConn struct{ cut bool }

func (c *quietConn) Quiet() bool      { return true }
func (c *quietConn) PeerClosed() bool { return false }
func (c *quietConn) Cut()             { c.cut = true }

func TestIdle_ABroadCrawlDoesNotDisplaceAConnectionInRegularUse(t *testing.T) {
	idle, regular := newIdleConnections(idleTime, maxIdle), &quietConn{}
	defer idle.close()

	idle.put(&idleKey{proxyID: "p", address: "regular"}, regular, false)
	for n := range 2 * maxIdlePerProxy {
		idle.put(&idleKey{proxyID: "p", address: fmt.Sprint(n)}, &quietConn{}, true)
	}

	if kept := len(idle.byProxy["p"].conns); regular.cut || kept != maxUsedOncePerProxy+1 {
		t.Errorf("%d connections are kept, and the regular one is closed: %v", kept, regular.cut)
	}
}
