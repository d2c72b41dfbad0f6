package affinity

import (
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
)

const (
	// returnsToTie is how many links in a row must be refused elsewhere and served through the
	// connection's last exit before the connection keeps that exit. One is too few, because some
	// sites refuse requests by chance.
	returnsToTie = 2
	// linksPerTest is after how many links a connection that keeps its exit tests another. A false
	// conclusion would otherwise keep a long crawl on a few exits.
	linksPerTest = 32
)

// connection is what one connection of a client has shown about links that are tied to an address.
// It is safe for concurrent use.
type connection struct {
	mu sync.Mutex
	// owner has made the last request. The plain requests on one connection can have different
	// credentials.
	owner owner
	// last is the exit that has served the last request.
	last exits.Ref
	// returns counts the links in a row that only last has served, and links those that it has been
	// given since the last test.
	returns, links int
}

type owner struct {
	password gatewayapi.Digest
	selector string
}

func ownerOf(req *pipeline.Request) owner { return owner{req.From.Password, req.From.Selector} }

// connectionOf returns nil for a request of the gateway's own.
func connectionOf(req *pipeline.Request) *connection {
	if req.Memo == nil {
		return nil
	}
	if req.Memo.Load() == nil {
		req.Memo.CompareAndSwap(nil, &connection{})
	}
	c, _ := req.Memo.Load().(*connection)
	return c
}

// direct keeps req on the exit of c, or names that exit for a retry of a link.
func (c *connection) direct(req *pipeline.Request, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.owner != ownerOf(req) {
		return
	}

	isTied, isLink := c.returns >= returnsToTie, req.Traits.MayBeSigned()
	if isTied && isLink {
		c.links++
	}

	switch isTest := c.links > linksPerTest; {
	case isTied && !isTest:
		req.Affinity = c.last.Affinity(now.Add(redirectTime))
	case isLink:
		c.links = 0
		req.LastExit = c.last
	}
}

// served follows a normal response to req.
func (c *connection) served(req *pipeline.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()

	exit := req.LastTry.Ref()
	switch {
	case c.owner != ownerOf(req), exit != c.last:
		c.owner = ownerOf(req)
		c.last = exit
		c.returns = 0
		c.links = 0
	case req.Returned:
		c.returns = min(c.returns+1, returnsToTie)
	}
}
