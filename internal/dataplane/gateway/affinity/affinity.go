// Package affinity keeps the inspected requests that belong together on one exit, as one connection through a tunnel would: a redirect
// with the request that follows it, and a login with the requests that carry its cookies. All other requests rotate.
//
// Repeatable POSTs, subresources and the known cookies of load balancers and CDNs, such as AWSALB, start no login. A replica remembers the last
// 65,536 URLs and cookies, and forgets them at a restart.
package affinity

import (
	"context"
	"net/http"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
)

const (
	// redirectTime is how long a redirect is remembered, and loginTime a cookie after its last use.
	redirectTime, loginTime = 10 * time.Second, time.Hour
	// maxEntries bounds each of the two tables.
	maxEntries = 1 << 16
)

// Stage gives each request the Affinity of earlier responses.
type Stage struct {
	next      pipeline.Stage
	clock     clock.PassiveClock
	redirects *table
	cookies   *table
}

// New returns the stage.
func New(c clock.PassiveClock, next pipeline.Stage) *Stage {
	return &Stage{next: next, clock: c, redirects: newTable(maxEntries, redirectTime, fromCreation), cookies: newTable(maxEntries, loginTime, fromLastUse)}
}

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	if !req.Inspected || req.From.Session != "" || req.From.Pin != "" {
		return s.next.RoundTrip(ctx, req)
	}
	login, redirect := s.findLogin(req), s.findRedirect(req)
	req.Affinity = redirect
	if login.affinity != nil {
		req.Affinity = login.affinity
	}
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed == nil && req.Classification.Result == site.OK {
		s.learn(req, &resp.Head, login, redirect.IsLogin())
	}
	return resp, failed
}

// learn remembers where the response leads, and the cookies of a login. afterPost says that redirects have led from a POST to req.
func (s *Stage) learn(req *pipeline.Request, resp *message.Head, login login, afterPost bool) {
	location, setsCookie := resp.Find("Location"), resp.Find("Set-Cookie") != nil
	if location == nil && !setsCookie {
		return
	}
	now, t := s.clock.Now(), req.LastTry
	logsIn := !req.IsThirdParty() && (afterPost || req.Method == http.MethodPost && !t.Site().RepeatsPost(req.Path))
	var leadsTo *exits.Affinity
	switch {
	case !logsIn:
		leadsTo = t.Affinity(now.Add(redirectTime))
	case req.Affinity.IsLogin():
		leadsTo = req.Affinity
	default:
		leadsTo = t.Affinity(time.Time{})
	}
	if location != nil {
		s.addRedirect(req, location.Value, leadsTo, now)
	}
	switch {
	case logsIn:
		s.addCookies(req, resp, leadsTo, nil, now)
	case login.affinity != nil: // many frameworks renew the cookie with each response
		s.addCookies(req, resp, login.affinity, login.names, now)
	}
}
