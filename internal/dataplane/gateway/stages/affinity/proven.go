package affinity

import (
	"context"
	"net/http"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

const (
	// maxFollowers is how many requests that cannot be repeated prefer the exit of one GET. A git
	// clone has two or three. A long series must rotate, or it would meet the limit of one address.
	maxFollowers = 4
	// rotationTime is how long such requests rotate after a site has rejected one through the exit
	// that it had just served. The site may not accept two requests in a row from one address.
	rotationTime = time.Hour
	// firstFollowerTime is how long the first such request at a host holds back the others. A rejection
	// comes sooner.
	firstFollowerTime = 2 * time.Second
)

// proof is the exit that has served the last repeatable request of a client connection. A rejection
// of the POST that follows would reach the client, so that POST should not try out another exit.
type proof struct {
	exit exits.Ref
	host string
	site site.Site
	// followers counts the requests that have been sent to exit since.
	followers int
}

func isRepeatable(req *pipeline.Request, s site.Site) bool {
	return req.Repeatable() || req.Method == http.MethodPost && s.RepeatsPost(req.Path)
}

// follow returns the exit that req should prefer, or zero.
func (p *proof) follow(req *pipeline.Request) exits.Ref {
	// Under a stated rate per exit, the request would have to wait for the exit that was just used.
	mustRotate := p.followers == maxFollowers || p.site.RateLimit().PerExit != site.Rate{}
	if p.host != req.SiteHost || mustRotate || isRepeatable(req, p.site) {
		return exits.Ref{}
	}
	p.followers++
	return p.exit
}

// hasWorked reports whether the site has served req. resp is nil if the request has failed.
func hasWorked(req *pipeline.Request, resp *message.Response) bool {
	return resp != nil && req.Classification.Result == site.OK && resp.Status < http.StatusInternalServerError
}

// observe notes the response to req.
func (p *proof) observe(req *pipeline.Request, resp *message.Response) {
	if t := req.LastTry; hasWorked(req, resp) && isRepeatable(req, t.Site()) {
		*p = proof{exit: t.Ref(), host: req.SiteHost, site: t.Site()}
	}
}

// strictSites has the hosts that have lately rejected a request through its proven exit. It is safe
// for concurrent use.
type strictSites struct {
	hosts *table[bool]

	// mu makes one request the first in firsts.
	mu     sync.Mutex
	firsts *table[*firstFollower]
}

// firstFollower is the request that shows whether a host accepts two requests in a row from one address.
type firstFollower struct {
	began time.Time
	ended chan struct{}
}

func newStrictSites() *strictSites {
	return &strictSites{
		hosts:  newTable[bool](maxEntries, rotationTime, fromCreation),
		firsts: newTable[*firstFollower](maxEntries, rotationTime, fromLastUse),
	}
}

// awaitFirst blocks until the first request with a proven exit at the host of req has ended, so that a
// strict host costs only that one. If req is the first, it returns a channel that the caller must close
// after observe.
func (s *strictSites) awaitFirst(ctx context.Context, c clock.Clock, req *pipeline.Request) chan<- struct{} {
	host, now := s.firsts.key(req.From, req.SiteHost, "", ""), c.Now()
	s.mu.Lock()
	first, _ := s.firsts.get(host, now)
	if first == nil {
		defer s.mu.Unlock()
		first = &firstFollower{began: now, ended: make(chan struct{})}
		s.firsts.put(req.From.Principal, host, first, now)
		return first.ended
	}
	s.mu.Unlock()

	if left := firstFollowerTime - now.Sub(first.began); left > 0 {
		timer := c.NewTimer(left)
		defer timer.Stop()
		select {
		case <-first.ended:
		case <-timer.C():
		case <-ctx.Done():
		}
	}
	return nil
}

func (s *strictSites) has(req *pipeline.Request) bool {
	has, _ := s.hosts.get(s.hosts.key(req.From, req.SiteHost, "", ""), req.Record.Arrived)
	return has
}

// observe notes how req, which has preferred a proven exit, has ended.
func (s *strictSites) observe(req *pipeline.Request, resp *message.Response, now time.Time) {
	if req.LastTry != nil && req.LastTry.Ref() == req.Proven && !hasWorked(req, resp) {
		s.hosts.put(req.From.Principal, s.hosts.key(req.From, req.SiteHost, "", ""), true, now)
	}
}
