package runs

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// phase says under which counter of State, if any, a request of an epx run currently counts.
type phase uint8

const (
	// uncounted is for a request that counts neither in State.Waiting nor in State.Receiving, such
	// as a browser's subresource, which says nothing about the progress of a crawl.
	uncounted phase = iota
	waiting
	receiving
)

// Request tracks one request of an epx run from Run.Begin to End. It is not safe for concurrent use.
type Request struct {
	run     *Run
	outcome losses.Outcome
	phase   phase
	overlap overlap
	// body hashes the request's body as it is relayed. It is nil unless the body was still arriving
	// when the request began.
	body *hashedBody
	// isCached says that the response came from the cache, without using an exit.
	isCached bool
}

// Begin starts to track the request m for the site host. It must be called before the request's
// body is read, and may wrap that body. The caller must call End on the result.
func (r *Run) Begin(m *message.Request, host string) *Request {
	// The strings are copied, because the originals would keep the whole head of the request in
	// memory.
	req := &Request{run: r, outcome: losses.Outcome{
		Method: strings.Clone(m.Method),
		URL:    losses.URLOf(m),
		Host:   strings.Clone(host),
		Role:   losses.RoleOf(m),
		Range:  losses.RangeOf(m),
	}}
	switch body := m.Body.(type) {
	case nil:
	case *message.Buffer:
		req.outcome.Body = losses.Body{Length: m.Length, Hash: hashOf(r.seed, body.Content)}
	default:
		req.outcome.Body.Length = m.Length
		req.body = &hashedBody{Body: body, seed: r.seed, awaitsContinue: m.Find("Expect") != nil}
		m.Body = req.body
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	r.open.begin(&req.outcome, &req.overlap)
	if req.outcome.Role != losses.Subresource {
		req.enterLocked(waiting)
	}
	return req
}

// noteHost records a host that may belong in NO_PROXY, once a request for it has ended.
func noteHost(s *runapi.State, host string, e gatewayapi.Ending) {
	isProhibited := e.Error == gatewayapi.CodeDestinationProhibited
	switch {
	case isProhibited && forwardproxy.IsMetadataService(host):
		s.MetadataService = host
	case isProhibited:
		s.PrivateHost = cmp.Or(s.PrivateHost, host)
	case isBare(host):
		s.BareHost = cmp.Or(s.BareHost, host)
	}
}

// isBare reports whether host is a name without a dot. It leaves localhost out, because NO_PROXY
// already lists that name.
func isBare(host string) bool { return host != "localhost" && !strings.ContainsAny(host, ".:") }

func (r *Request) enterLocked(next phase) {
	r.run.countLocked(r.phase, r.outcome.Host, -1)
	r.run.countLocked(next, r.outcome.Host, 1)
	r.phase = next
}

func (r *Run) countLocked(p phase, host string, change int64) {
	switch p {
	case uncounted:
	case waiting:
		r.state.Waiting += change
		r.waitingFor[host] += change
		if r.waitingFor[host] == 0 {
			delete(r.waitingFor, host)
		}
	case receiving:
		r.state.Receiving += change
	}
}

func (r *Request) verdictOn(e gatewayapi.Ending) losses.Verdict {
	r.outcome.Ending = e
	return r.outcome.Verdict()
}

// OutlastsBudget reports whether the request is served although the run's --budget is spent. A
// crawler stores its results when it is told to stop, and would otherwise lose all that the budget
// has paid for. r can be nil.
func (r *Request) OutlastsBudget() bool {
	return r != nil && r.run.IsCrawled != nil && r.outcome.IsUpload() && !r.run.IsCrawled(r.outcome.Host)
}

// NoteRedirect notes whether the site's response redirects the request to its own URL, which makes
// it no page. r can be nil.
func (r *Request) NoteRedirect(resp *message.Head) {
	if r != nil {
		r.outcome.NoteRedirect(resp)
	}
}

// RunOfPage returns the Run to which r belongs if a response that has ended as e describes counts
// as a page, and otherwise nil. r can be nil.
func (r *Request) RunOfPage(e gatewayapi.Ending) *Run {
	if r == nil || r.verdictOn(e) != losses.Page {
		return nil
	}
	return r.run
}

// MarkUnknown notes that the response is a copy of a block page that no rule recognizes. r can be nil.
func (r *Request) MarkUnknown(page *losses.UnknownPage) {
	if r != nil {
		r.outcome.Unknown = page
	}
}

// Respond notes that the head of the site's response has arrived, or that the tunnel is open.
func (r *Request) Respond(e gatewayapi.Ending) {
	verdict := r.verdictOn(e)

	r.run.mu.Lock()
	defer r.run.mu.Unlock()

	if r.phase == waiting && (verdict == losses.Page || verdict == losses.Settled) {
		r.enterLocked(receiving)
	}
	if r.run.state.ProxyRefusal.Host == r.outcome.Host {
		r.run.state.ProxyRefusal = runapi.ProxyRefusal{}
	}
}

// Delivered notes the size of the response's body. r can be nil.
func (r *Request) Delivered(bytes int64) {
	if r != nil {
		r.outcome.Received = bytes
	}
}

// RefusedByProxy notes that a proxy has refused the tunnel for a try. r can be nil.
func (r *Request) RefusedByProxy(status int) {
	if r != nil {
		r.run.update(func() { r.run.state.ProxyRefusal = runapi.ProxyRefusal{Host: r.outcome.Host, Status: status} })
	}
}

// Fail notes that the gateway will respond with an error of its own. It can block for a second, in
// order to hash a request body that no try has sent.
func (r *Request) Fail() {
	if r.body != nil {
		r.body.hashUnsent()
	}
}

// RefusedByBudget notes the reason for which a Budget has refused the request.
func (r *Request) RefusedByBudget(reason string) {
	r.run.mu.Lock()
	defer r.run.mu.Unlock()

	all := &r.run.state.BudgetRefusals
	switch i := slices.IndexFunc(*all, func(b runapi.BudgetRefusal) bool { return b.Reason == reason }); {
	case i >= 0:
		(*all)[i].Requests++
	case len(*all) < maxNamed:
		*all = append(*all, runapi.BudgetRefusal{Reason: reason, Requests: 1})
	}
}

// LeftQueue notes that the client has left while its request, of the given age, was queued. It
// counts only documents that have waited for a second, because a browser cancels other requests for
// other reasons than a timeout, and a client that half-closes its connection seems to leave at
// once.
func (r *Request) LeftQueue(age time.Duration) {
	if r.outcome.Role != losses.Document || age < time.Second {
		return
	}
	r.run.update(func() {
		r.run.state.LeftQueue++
		r.run.state.LeftAfter = gatewayapi.MillisOf(age)
	})
}

// AddCacheUse counts what the cache has saved, or would have saved. r can be nil.
func (r *Request) AddCacheUse(use gatewayapi.CacheUse) {
	if r == nil {
		return
	}
	r.run.update(func() { r.run.state.Usage.Cache.Add(use) })
}

// MarkCached notes that the response came from the cache, without using an exit. r can be nil.
func (r *Request) MarkCached() {
	if r != nil {
		r.isCached = true
	}
}

// End notes that the request has ended, and what the client has got. In tries, only the counts of
// inspected tries and of blocked tries are set.
func (r *Request) End(e gatewayapi.Ending, tries gatewayapi.Results) {
	r.outcome.Ending = e
	if r.body != nil {
		r.outcome.Body.Hash = r.body.sum.Load()
	}
	if r.outcome.IsUpload() {
		r.outcome.Sent = r.sent()
	}

	run := r.run
	run.mu.Lock()
	defer run.mu.Unlock()

	noteHost(&run.state, r.outcome.Host, e)
	addRequest(&run.state.Usage, e, r.isCached)
	run.state.Usage.Results.Add(tries)
	run.open.end(&r.outcome, &r.overlap)
	run.listener.Add(r.outcome)
	r.enterLocked(uncounted)
}

// sent returns the size of the request's body.
func (r *Request) sent() int64 {
	if r.body != nil {
		return max(r.outcome.Body.Length, r.body.size.Load())
	}
	return max(r.outcome.Body.Length, 0)
}
