// Package affinity keeps the inspected requests that belong together on one exit, as one connection
// through a tunnel would: a redirect with the request that follows it (redirects.go), a login with
// the requests that carry its cookies, and the requests of a connection whose links are tied to an
// address (connection.go). A POST prefers the exit of the GET before it (proven.go). All other
// requests rotate. The package also tells the client of a session when the session has moved to
// another exit (moves.go), and notices a browser that needs a session (browsers.go) and a login that
// reaches several replicas (split_logins.go).
//
// Repeatable POSTs, subresources and the known cookies of load balancers and CDNs, such as AWSALB, start
// no login. A replica remembers the last 65,536 URLs and cookies, and forgets them at a restart.
package affinity

import (
	"cmp"
	"context"
	"hash/maphash"
	"net/http"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

const (
	// exitWait is how long a request that follows a redirect or a signed link may wait for its exit.
	exitWait = 10 * time.Second
	// loginTime is how long the cookie of a login is remembered after its last use.
	loginTime = time.Hour
	// maxEntries bounds each table of the Stage.
	maxEntries = 1 << 16
)

// Stage is the pipeline stage that sets the Affinity of each request from earlier responses, so
// that related requests use the same exit.
type Stage struct {
	next      pipeline.Stage
	clock     clock.Clock
	redirects redirects
	cookies   *table[*exits.Affinity]
	strict    *strictSites
	browsers  browsers
	split     splitLogins
	findings  *findings
}

// New returns the stage that keeps related requests on one exit, and passes each request to next.
func New(c clock.Clock, next pipeline.Stage) *Stage {
	found := &findings{}
	return &Stage{
		next: next, clock: c, redirects: newRedirects(maxEntries), strict: newStrictSites(),
		cookies:  newTable[*exits.Affinity](maxEntries, loginTime, fromLastUse),
		browsers: browsers{salt: maphash.MakeSeed(), findings: found},
		split:    splitLogins{findings: found}, findings: found,
	}
}

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	switch {
	case req.From.Session != "":
		return s.inSession(ctx, req)
	case !req.Inspected, req.From.Pin != "":
		return s.next.RoundTrip(ctx, req)
	}

	login, redirect, conn := s.findLogin(req), s.redirects.follow(req), connectionOf(req)
	req.Affinity = cmp.Or(login.affinity, redirect)
	if conn != nil && req.Affinity == nil {
		conn.direct(req, req.Record.Arrived)
	}

	resp, failed := s.send(ctx, req)
	if failed != nil {
		return nil, failed
	}

	s.browsers.observe(req, &resp.Head)
	s.split.observe(req, login.names)
	if req.Classification.Result != site.OK {
		return resp, nil
	}

	s.learn(req, &resp.Head, login, redirect)
	// A crawler can ask for robots.txt between a page and its links, and that file has no signed links.
	if conn != nil && !blocks.IsRobots(req.Path) {
		conn.served(req, resp)
	}
	return resp, nil
}

// send passes req on, and takes its proven exit away if its host rejects two requests in a row.
func (s *Stage) send(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	if req.Proven == (exits.Ref{}) {
		return s.next.RoundTrip(ctx, req)
	}

	if ended := s.strict.awaitFirst(ctx, s.clock, req); ended != nil {
		defer close(ended)
	}
	if s.strict.has(req) {
		req.Proven, req.AvoidsLimited = exits.Ref{}, true
		return s.next.RoundTrip(ctx, req)
	}

	resp, failed := s.next.RoundTrip(ctx, req)
	s.strict.observe(req, resp, s.clock.Now())
	return resp, failed
}

func (s *Stage) inSession(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	isClients := req.Reason == send.First // A later stage can change the reason, so it is read first.
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed == nil && isClients {
		tellMove(req, resp)
	}
	return resp, failed
}

// Report adds two things to the report r: findings about the crawls that need a session, and the
// login cookies that other replicas should look for.
func (s *Stage) Report(r *gatewayapi.Report) {
	now := s.clock.Now()
	s.findings.report(r, now)
	s.split.report(r, now)
}

// Delivered takes the operator's response to a report, and looks for the logins of other replicas
// among the recent requests.
func (s *Stage) Delivered(resp *gatewayapi.ReportResponse) { s.split.compare(resp, s.clock.Now()) }

// learn remembers the target of a redirect and the cookies of a login, so that later requests for
// them use the same exit. redirect is nil unless a redirect has led to req.
func (s *Stage) learn(req *pipeline.Request, resp *message.Head, login login, redirect *exits.Affinity) {
	location, setsCookie := resp.Find("Location"), resp.Find("Set-Cookie") != nil
	if location == nil && !setsCookie {
		return
	}

	now, t := s.clock.Now(), req.LastTry
	afterPost := redirect.IsLogin()
	logsIn := !req.IsThirdParty() && (afterPost || req.Method == http.MethodPost && !t.Site().RepeatsPost(req.Path))
	from := origin{exit: t.Ref()}
	switch {
	case !logsIn:
	case req.Affinity.IsLogin():
		from.login = req.Affinity
	default:
		from.login = t.Ref().Affinity(time.Time{})
	}

	if location != nil {
		s.redirects.add(req, location.Value, from, redirect != nil, now)
	}
	switch {
	case logsIn:
		s.addCookies(req, resp, from.login, nil, now)
	case login.affinity != nil: // Many frameworks renew the login's cookie with each response.
		s.addCookies(req, resp, login.affinity, login.names, now)
	}
}
