package pushback_test

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/test/retryloop"
)

// longestCrawl is the time after which the retry loop is stopped.
const longestCrawl = 30 * time.Minute

// loopClient sends the tries of the retry loop. The client's timeout applies to each try.
type loopClient struct {
	*setup
	sender transport.Sender
	// generations counts for each exit how often the loop has reconnected to a rotating endpoint,
	// so that the connections which it gave up are not used again.
	generations []int
}

// crawlWithLoop crawls with the retry loop until it has the wanted number of pages. A hopeless page
// gets only the client's retries.
func crawlWithLoop(ctx context.Context, s *setup, wanted int) *result {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.crawlTime, longestCrawl))
	defer cancel()

	sites := newSites(s)
	c := &loopClient{setup: s, sender: s.senderTo(sites), generations: make([]int, max(s.members, s.clients))}
	options := retryloop.Options{
		Clients: s.clients, Exits: s.members, Pages: s.pages, Unobtainable: s.pages - wanted, Fetch: c.fetch,
		GivesUp: func(page, failures int) bool { return s.hopeless[page] && failures > s.retries },
	}
	if s.rotates() {
		options.Reconnect = func(exit int) { c.generations[exit]++ }
	}

	got := retryloop.New(options).Run(ctx)
	return &result{
		delivered: len(got.ArrivedAt), deliveredAt: got.ArrivedAt, lastPage: got.LastPage, took: got.LastPage + got.Idle,
		rejected: sites.rejected, requests: sites.requests,
	}
}

func (c *loopClient) fetch(ctx context.Context, try retryloop.Try) (got retryloop.Outcome) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.timeout, longestCrawl))
	defer cancel()

	owner := transport.Owner{Session: strconv.Itoa(c.generations[try.Exit])}
	route := transport.Route{Proxy: &proxyspec.Proxy{Host: member(try.Exit)}, Owner: owner, User: loopUser{received: try.Received}}
	req := c.request(0, try.Page)
	got.OtherHost = req.Host != mainHost

	resp, fault := c.sender.RoundTrip(ctx, req, &transport.Attempt{Route: route, Reuse: true, ConnectTimeout: retryloop.LongestSilence})
	if fault != nil {
		return got
	}
	defer resp.Body.Close()

	got.Status = resp.Status
	if f := resp.Find("Retry-After"); f != nil {
		got.RetryAfter = f.Value
	}

	err := c.readPage(req.Path, resp) // A rejection is read too, so that its connection stays open.
	got.Arrived = resp.Status == http.StatusOK && err == nil
	return got
}

// loopUser is a transport.User with only the methods that the simulated senders call.
type loopUser struct {
	transport.User
	received func()
}

func (loopUser) Attach(transport.Stream) bool { return true }

func (u loopUser) Received() { u.received() }

func (loopUser) Detach(keep func()) bool {
	keep()
	return true
}
