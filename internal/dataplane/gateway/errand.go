package gateway

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// errand is a GET that the gateway sends on its own, with header fields of a client's request.
type errand struct {
	to      forwardproxy.Destination
	control blocks.Control
	keep    func(*message.Field) bool
}

func newErrand(to forwardproxy.Destination, control blocks.Control, keep func(*message.Field) bool) *errand {
	to.Request = new(to.Request.Clone())
	return &errand{to: to, control: control, keep: keep}
}

func isPrivate(f message.Field) bool { return f.Is("Cookie") || f.Is("Authorization") }

// forControl leaves out who the client is, and what applies only to the client's own URL or body.
func forControl(f *message.Field) bool {
	name := strings.ToLower(f.Name)
	return !isPrivate(*f) && name != "range" && name != "expect" && !strings.HasPrefix(name, "if-") && !strings.HasPrefix(name, "content-")
}

// asControl returns the errand that repeats a request as it was sent, or nil unless that is a GET without cookies and authorization.
func asControl(to forwardproxy.Destination, fetched blocks.Control) *errand {
	if to.Request.Method != http.MethodGet || slices.ContainsFunc(to.Request.Fields, isPrivate) {
		return nil
	}
	return newErrand(to, fetched, func(*message.Field) bool { return true })
}

// reply is the response to an errand. result is empty if there was none.
type reply struct {
	result site.Result
	status int
	static bool
}

// followUpLocked begins a try for an errand through the exit of from, under h if that is not nil.
func (g *Gateway) followUpLocked(from *try, h *hold) *try {
	t := &try{client: from.client, host: from.host, outlet: from.outlet, spec: from.spec, hold: h, inspected: true, site: from.site, errand: true}
	t.cut = g.stopped || g.life.Err() != nil || from.cut || t.overBudget(g.o.Clock.Now())
	g.registerLocked(t)
	return t
}

// runErrand sends e through the exit of t. Apart from the queue of a paced site, it takes at most four dial timeouts.
func (g *Gateway) runErrand(t *try, e *errand) reply {
	if !g.awaitErrandTurn(t) {
		return reply{}
	}
	got, err := g.fetch(t, e, true)
	if err != nil && t.reused && !forwardproxy.IsTimeout(err) { // the site may have closed the idle connection just then
		got, _ = g.fetch(t, e, false)
	}
	return got
}

func (g *Gateway) fetch(t *try, e *errand, reuse bool) (reply, error) {
	hop, err := g.connect(g.life, t, e.to, g.o.DialTimeout, reuse)
	if err != nil {
		return reply{}, err
	}
	head, err := exchange(t, hop, forwardproxy.AppendGet(nil, e.to, hop, e.control.Path, e.keep), g.o.DialTimeout)
	if err != nil {
		hop.Conn.Cut()
		return reply{}, err
	}
	b := &body{conn: hop.Conn, head: head}
	path := e.control.Path
	got := reply{result: t.site.Classify(path, &head.Head, b.content).Result, status: head.Status, static: site.Static(path, &head.Head)}
	complete := false
	if head.Length <= site.BodyLimit { // the rest of a large body would only cost traffic
		_, complete = b.take(t)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.countResponseLocked(t, site.Classification{Result: got.result})
	g.totals.controls++
	if complete && !head.Close && !forwardproxy.BoundToConnection(e.to.Request) {
		g.recycleLocked(t, hop.Conn, g.o.Clock.Now())
	} else {
		hop.Conn.Cut()
	}
	return got, nil
}

var errNoFinalResponse = errors.New("the site or the proxy sent no usable final response")

// exchange writes request, and reads the head of the final response within limit.
func exchange(t *try, hop forwardproxy.Hop, request []byte, limit time.Duration) (*http1.Head, error) {
	_ = hop.Conn.SetDeadline(time.Now().Add(limit)) //nolint:forbidigo // the deadlines of sockets are in real time
	defer func() { _ = hop.Conn.SetDeadline(time.Time{}) }()
	t.count(len(request), 0)
	if _, err := hop.Conn.Write(request); err != nil {
		return nil, err
	}
	head := &http1.Head{}
	for range upstream.MaxInterim + 1 {
		if err := head.ReadResponse(hop.Conn, http.MethodGet, upstream.MaxHeaderBytes); err != nil {
			return nil, err
		}
		t.count(0, head.Size)
		if head.Status == http.StatusSwitchingProtocols || hop.Rejection(&head.Head) != nil {
			break
		}
		if !head.Interim() {
			return head, nil
		}
	}
	return nil, errNoFinalResponse
}
