package requestlog

import (
	"slices"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// Reason says why the gateway has sent a request of its own. hack/reference copies each value and
// its comment into the page "Names of rules", so the comments are written for users.
type Reason string

// These are the reasons for the gateway's own requests.
const (
	// ExplainRejection fetches a page that should work through the exit of a rejected or failed try,
	// to tell whether the exit or the URL is the cause.
	ExplainRejection Reason = "Own/explain-rejection"
	// TestRotation repeats that control request on old and new connections, to find out whether an
	// entry of a short list gives each connection a new address.
	TestRotation Reason = "Own/test-rotation"
	// RecheckExit fetches a URL that another exit has just got through the exit that was rejected
	// for it.
	RecheckExit Reason = "Own/recheck-exit"
	// CheckSilentExit shows on a new connection whether the exit of a try reaches the site, once that
	// try has been silent for two thirds of `--dial-timeout`. If it gets no response either, it can
	// be listed without a status, and is repeated if these proxies often fail at random.
	CheckSilentExit Reason = "Own/check-silent-exit"
	// TestPausedExit shows whether the site accepts a paused or resting exit again.
	TestPausedExit Reason = "Own/test-paused-exit"
	// TestSite shows whether the site is up. It is sent each time that a paused exit's test is due,
	// if that exit has been rejected for long enough to be banned, and the site has served no page
	// since. It takes another exit, or else the paused one in place of its test. No ban need follow.
	TestSite Reason = "Own/test-site-before-ban"
	// TestBannedExit shows whether a ban is over, while requests wait for an exit.
	TestBannedExit Reason = "Own/test-banned-exit"
	// FindControlPage shows whether a page works without a login, so that it can serve as a control
	// request later. Nothing has gone wrong.
	FindControlPage Reason = "Own/find-control-page"
	// CheckUnknownPage fetches an earlier page again, because many URLs have got the same small page
	// or redirect, which may be a block that no rule knows.
	CheckUnknownPage Reason = "Own/check-unknown-page"
	// RecheckUnknownPage shows whether such a block has ended.
	RecheckUnknownPage Reason = "Own/recheck-unknown-page"
	// TestTunnel opens a tunnel through another exit before a session moves there. It sends no
	// request.
	TestTunnel Reason = "Own/test-tunnel"
	// FetchRobots fetches robots.txt, because a Site obeys it.
	FetchRobots Reason = "Own/fetch-robots"
	// TestTLS tries a handshake, to find out whether robots.txt must be fetched with TLS. It sends
	// no request.
	TestTLS Reason = "Own/test-tls"
)

// maxSeries bounds the series of own requests that are kept for one request of a client.
const maxSeries = gatewayapi.MaxRecentTries

// Series has requests that the gateway has sent on its own for one cause. It is safe for concurrent
// use, because a series can go on after the client's request has ended. The zero value is empty.
type Series struct {
	mu   sync.Mutex
	sent []gatewayapi.OwnRequest
	// omitted counts the later requests that did not fit into sent.
	omitted int
}

// Add notes a request that has ended. proxy is the name of its proxy.
func (s *Series) Add(reason Reason, proxy string, e gatewayapi.Ending) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.sent) == gatewayapi.MaxOwnRequests {
		s.omitted++
		return
	}
	s.sent = append(s.sent, gatewayapi.OwnRequest{Reason: string(reason), Proxy: proxy, Result: e.Result, Status: e.Status})
}

// AddTries notes each try of own, which is the record of a request that the gateway has made.
func (s *Series) AddTries(reason Reason, own *Record) {
	for _, t := range own.tries {
		s.Add(reason, t.Proxy.Name, t.Ending)
	}
}

// ownRequests has the gateway's own requests that one request of a client has caused.
type ownRequests struct {
	series []causedSeries
	// omitted counts the requests that the series which were dropped had sent until then.
	omitted int
}

type causedSeries struct {
	*Series
	// try is the number of the try that has caused the series, or 0 if it began before any try.
	try int
}

func (o *ownRequests) add(s *Series, try int) {
	if len(o.series) == maxSeries {
		oldest := o.series[0]
		oldest.mu.Lock()
		o.omitted += len(oldest.sent) + oldest.omitted
		oldest.mu.Unlock()
		o.series = slices.Delete(o.series, 0, 1)
	}
	o.series = append(o.series, causedSeries{s, try})
}

// describe returns the requests that have ended so far, and the number of those that are left out.
func (o *ownRequests) describe() (all []gatewayapi.OwnRequest, omitted int) {
	omitted = o.omitted
	for _, s := range o.series {
		s.mu.Lock()
		fitting := s.sent[:min(len(s.sent), gatewayapi.MaxOwnRequests-len(all))]
		for _, request := range fitting {
			request.Try = s.try
			all = append(all, request)
		}
		omitted += len(s.sent) - len(fitting) + s.omitted
		s.mu.Unlock()
	}
	return all, omitted
}

// AddOwn notes that the try with that number has caused the series s. It ignores a nil s.
func (r *Record) AddOwn(s *Series, try int) {
	if s != nil {
		r.openDetails().own.add(s, try)
	}
}

// AddOwnRequest notes own, which is the record of a request that the gateway has made for the sake
// of r, and the further requests that own has caused.
func (r *Record) AddOwnRequest(reason Reason, own *Record) {
	s := &Series{}
	s.AddTries(reason, own)
	r.AddOwn(s, r.Tries())

	if own.details != nil {
		for _, caused := range own.details.own.series {
			r.AddOwn(caused.Series, r.Tries())
		}
	}
}
