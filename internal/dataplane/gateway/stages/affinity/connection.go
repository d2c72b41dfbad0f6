package affinity

import (
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

const (
	// returnsToTie is how many requests for possibly signed URLs in a row must be refused through
	// other exits and then served through the client connection's last exit before the connection
	// keeps that exit, on the assumption that its links are signed for it. One is too few, because
	// some sites refuse requests by chance.
	returnsToTie = 2
	// linksPerTest is the number of requests for possibly signed URLs after which a client
	// connection that is kept on one exit tests another exit. A false conclusion that the URLs work
	// only through that exit would otherwise keep a long crawl on a few exits.
	linksPerTest = 32
)

// connection holds the evidence that the links which one client connection follows are signed, so that
// each works only through the exit that fetched the page with the link. It is safe for concurrent use.
type connection struct {
	mu sync.Mutex
	// owner identifies the credentials of the last request. The plain HTTP requests on one
	// connection can have different credentials.
	owner owner
	// last is the exit that has served the last request.
	last exits.Ref
	// returns counts the requests for possibly signed URLs in a row that the site refused through
	// other exits, and then served through the exit that this client connection had used last. That
	// suggests links which are signed for one address.
	returns int
	// links counts the requests for possibly signed URLs that have been kept on this client
	// connection's last exit since another exit was last tested.
	links int
	proof proof
}

type owner struct {
	password gatewayapi.Digest
	selector string
}

func ownerOf(req *pipeline.Request) owner { return owner{req.From.Password, req.From.Selector} }

// connectionOf returns the record of the client connection on which req arrived. It returns nil for
// a request of the gateway's own.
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

// direct keeps req on the exit that the client connection c used last, if the site's links have
// proved to work only through that exit. Otherwise, if req is for a link that may be signed for one
// address, it names that exit as the one to use for a retry. It also sets req.Proven.
func (c *connection) direct(req *pipeline.Request, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.owner != ownerOf(req) {
		return
	}

	req.Proven = c.proof.follow(req)
	isTied, isLink := c.returns >= returnsToTie, req.Traits.MayBeSigned()
	if isTied && isLink {
		c.links++
	}

	switch isTest := c.links > linksPerTest; {
	case isTied && !isTest:
		req.Affinity = c.last.Affinity(now.Add(exitWait))
	case isLink:
		c.links = 0
		req.LastExit = c.last
	}
}

// served updates the record of the connection after a normal response to req.
func (c *connection) served(req *pipeline.Request, resp *message.Response) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.owner != ownerOf(req) {
		c.proof = proof{}
	}
	c.proof.observe(req, resp)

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
