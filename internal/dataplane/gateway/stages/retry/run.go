package retry

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// run holds the state of one request while it passes through the retry loop. Once the client has a
// response, the run also serves as the body of that response.
type run struct {
	o      *Options
	req    *pipeline.Request
	state  State
	search exits.Search

	// last is the request's latest try.
	last *tries.RoundTrip
	// current is the exit that the latest try uses.
	current *exits.Try
	// conclusion is passed to the method End of the try in current, once the client has read the
	// response.
	conclusion exits.Conclusion
	// reason is why the next try is sent.
	reason send.Reason
	// withheld is the last blocked response that fitted in memory.
	withheld *withheld
	// held counts the bytes of the request's body that are in Options.Bodies.
	held int
	// Body is the body of the response which the client gets.
	message.Body
}

func newRun(o *Options, req *pipeline.Request) *run {
	r, page := &run{o: o, req: req, reason: req.Reason}, pageOf(req)
	r.state = NewState(Request{
		Inspected:     req.Inspected,
		Binding:       bindingOf(req),
		Repeat:        repeatOf(req.Request),
		Page:          page,
		Arrived:       req.Record.Arrived,
		IsSubresource: req.IsPartOfPage(),
		DialTimeout:   o.DialTimeout,
	})

	r.search.Begin(o.Exits, exits.Query{
		Client: req.From, Host: req.SiteHost, Page: page, Peer: req.Client,
		Affinity: req.Affinity, Barred: req.Barred, Undelayed: req.Undelayed,
		Received: req.Record.Arrived, LastExit: req.LastExit, Proven: req.Proven, PerRequest: perRequestUseOf(req),
		Repeatable: r.state.Repeat == Always && req.Reason == send.First, AvoidsLimited: req.AvoidsLimited,
	})

	// While the first part of a body is still arriving, its rest is a second try, and may cost no more.
	if t := req.Continues; t != nil && r.search.Continue(t) {
		r.state.need.Tiers.Dearer = policy.Above(t.Proxy().Tier)
	}
	return r
}

func pageOf(req *pipeline.Request) exits.Page {
	if !req.Inspected {
		return exits.Page{}
	}

	page := exits.Page{
		Address: req.Address, ServerName: req.ServerName, Path: req.Path,
		Use: req.Traits.Refetch(), Link: req.Traits.Link, OwnExit: req.BelongsToExit(),
		IsPost: req.Method == http.MethodPost, IsHead: req.Method == http.MethodHead,
		HasBody: req.Length != 0, JustWorked: req.Traits.JustWorked && req.Length == 0,
		Key: req.Traits.Key, Range: req.Traits.Range, HasCookies: req.Traits.HasCookies(), BestEffort: req.IsThirdParty(),
		Decoration: isDecoration(req.Request), Deadline: req.Record.Arrived.Add(req.From.Wait),
	}
	if page.Decoration {
		page.Deadline = req.Record.Arrived.Add(min(req.From.Wait, decorationWait))
	} else if !page.BestEffort {
		// Login stays unset for images and third-party resources, because a rejected image must not
		// hold up the pages with the same login.
		page.Login = req.Traits.Login
	}

	if host := req.Find("Host"); host != nil {
		page.Authority = host.Value
	}
	return page
}

// decorationWait limits the wait of an image, font or media file that a page works without. It is
// as long as a tunnel waits by default.
const decorationWait = 10 * time.Second

// isDecoration reports whether req is a browser's request for an image, a font or media. The
// browser waits for such a resource before it considers the page loaded, although the page works
// without it.
func isDecoration(req *message.Request) bool {
	purpose := req.Find("Sec-Fetch-Dest")
	if purpose == nil || purpose.Value == "empty" {
		return false
	}
	kind := site.ResourceOf(req)
	return kind == site.Image || kind == site.Font || kind == site.Media
}

func bindingOf(req *pipeline.Request) Binding {
	switch c := req.From; {
	case c.Pin != "":
		return Pinned
	case req.Affinity.IsLogin():
		return Login
	case c.Session == "":
		return Unbound
	case c.Strict:
		return StrictSession
	}
	return Session
}
