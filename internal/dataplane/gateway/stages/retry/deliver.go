package retry

import (
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// The header fields with which the gateway tells the client what has happened to its request.
const (
	fieldProxy  = "X-Egress-Proxy"
	fieldExit   = "X-Egress-Exit"
	fieldTries  = "X-Egress-Tries"
	fieldResult = "X-Egress-Result"
	fieldRule   = "X-Egress-Rule"
)

// isOwnField reports whether f is one of the header fields that the gateway itself sets. Such
// fields are removed from a site's response, so that a site cannot forge them.
func isOwnField(f message.Field) bool {
	return f.Is(fieldProxy) || f.Is(fieldExit) || f.Is(fieldTries) ||
		f.Is(fieldResult) || f.Is(fieldRule) || f.Is(gatewayapi.MovedField)
}

// withheld is a complete response that was held back from the client and is kept in memory,
// together with the try that received it.
type withheld struct {
	response       *message.Response
	try            *exits.Try
	classification site.Classification
	ending         gatewayapi.Ending
}

// withhold closes the response of the current try without passing it to the client. A request keeps
// one rejection. It does not download a large one that has the same status as the one it has.
func (r *run) withhold() {
	kept := r.last.Response.Copy(site.BodyLimit)
	if kept == nil && (r.withheld == nil || r.withheld.response.Status != r.last.Status) {
		kept = r.last.KeepLarge()
	}
	r.last.Close()

	r.state.withheld(kept != nil || r.withheld != nil)
	if kept != nil {
		r.dropWithheld()
		r.withheld = &withheld{
			response:       kept,
			try:            r.current,
			classification: r.req.Classification,
			ending:         r.req.Record.Ending,
		}
	}
}

func (r *run) dropWithheld() {
	if r.withheld != nil {
		r.withheld.response.Body.Close()
		r.withheld = nil
	}
}

func (r *run) replay() *message.Response {
	w := r.withheld
	r.withheld = nil
	r.req.Classification = w.classification
	r.req.Record.Ending = w.ending
	r.describe(w.response, w.try)
	return w.response
}

// relay gives the client the response of the current try. The try ends when the response's body is
// closed.
func (r *run) relay(c exits.Conclusion) *message.Response {
	resp, t := r.last.Response, r.current
	r.conclusion = c
	if r.req.IsTunnel() {
		r.record(r.last, gatewayapi.Ending{Result: gatewayapi.Relayed})
	}
	if resp.Tunnel != nil {
		resp.Meter = t
	}

	r.req.Spent = max(r.state.spent(), r.state.MaxTries-r.state.left(statedTries))
	r.describe(resp, t)
	if r.req.IsTunnel() {
		// A tunnel can stay open for a long time and no longer needs r.last, which is therefore
		// released now.
		r.last.Release()
		r.last = nil
	}

	r.Body = resp.Body
	resp.Body = r
	return resp
}

// Close implements message.Body.
func (r *run) Close() {
	r.Body.Close()
	if r.last != nil {
		r.last.Release()
		r.last = nil
	}
	r.releaseBody()
	if checks := r.current.End(r.conclusion); len(checks) > 0 {
		r.startChecks(checks, r.req.Record.Tries())
	}
}

func (r *run) describe(resp *message.Response, t *exits.Try) {
	add := func(name, value string) {
		if value != "" {
			resp.Fields = append(resp.Fields, message.Field{Name: name, Value: value})
		}
	}
	add(fieldProxy, t.Proxy().Name)
	if t.Proxy().Rotating != nil {
		// The exit is named only for a rotating proxy, because the operator accepts a client's
		// report about a single exit only for such proxies.
		add(fieldExit, t.ExitName())
	}

	if !r.req.Inspected {
		return
	}

	r.req.Took = r.o.Clock.Since(r.req.Record.Arrived)
	add(fieldTries, strconv.Itoa(r.req.Responses))
	if result := r.req.Classification.Result; result != site.OK {
		add(fieldResult, string(result))
	}
	if r.state.Binding == Pinned {
		add(fieldRule, r.req.Classification.Rule)
	}
}
