package send

import (
	"context"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

// Some HTTP proxies accept a request for an http:// URL in only one transport.Form. A stock Squid
// opens tunnels only to port 443, and other proxies speak only CONNECT. This file sends such a
// request in the other form, once and through the same exit, after the proxy seems to have refused
// the first. The caller sees one result, so that neither the exit nor the site is blamed.

// hasTwoForms reports whether the request of o would mean the same to its proxy in either form.
func hasTwoForms(o *Order) bool {
	req := o.Request
	switch {
	case req.Inside == message.TLSTunnel, req.IsTunnel(), o.Attempt.Proxy.Scheme == proxyspec.SOCKS5:
		return false
	case req.Inside == message.NoTunnel:
		return true
	case req.Upgrades() && req.Find("Upgrade").Value != "h2c":
		// A plain request loses its upgrade. That does no harm to the offer of HTTP/2, which Java's
		// HttpClient adds to every request.
		return false
	}

	// A proxy reads the URL and the Host field of a plain request, so both must name the destination
	// that the filters have checked.
	host := authorityOf(req)
	return strings.HasPrefix(req.Path, "/") &&
		(strings.EqualFold(host, req.Address) || strings.EqualFold(host+":80", req.Address))
}

func authorityOf(req *message.Request) string {
	if host := req.Find("Host"); host != nil {
		return host.Value
	}
	return req.Authority
}

// inForm returns req as it is sent in the given form. It changes only a copy of req, because the
// next try may use another proxy.
func inForm(req *message.Request, form transport.Form) *message.Request {
	if form != transport.Plain || req.Inside == message.NoTunnel {
		return req
	}

	plain := *req
	plain.Inside = message.NoTunnel
	plain.Target = "http://" + authorityOf(req) + req.Path
	return &plain
}

// sendInEitherForm is like roundTrip, for a request that has two forms.
func (s *Sender) sendInEitherForm(ctx context.Context, o *Order) (*message.Response, *transport.Fault) {
	key, asked := formKeyOf(o), transport.Tunnelled
	if o.Request.Inside == message.NoTunnel {
		asked = transport.Plain
	}
	first := s.forms.choose(key, asked)

	resp, fault := s.sendAs(ctx, o, first)
	switch {
	case !mayRefuseForm(first, resp, fault), s.forms.hasWorked(key, first):
	case first == transport.Tunnelled:
		resp, fault = s.sendWithoutTunnel(ctx, o, fault)
	case o.MayResend:
		resp, fault = s.resendInTunnel(ctx, o, resp)
	default:
		s.forms.doubtPlain(key)
	}

	if fault == nil && resp.Status < http.StatusBadRequest {
		s.forms.notePage(key, o.Attempt.Form, o.Attempt.Form != asked || first != asked)
	}
	return resp, fault
}

// mayRefuseForm reports whether the result of a request may mean that its proxy does not accept the
// form. A 403 to a plain request does not count, because it is the usual way in which sites block.
func mayRefuseForm(form transport.Form, resp *message.Response, fault *transport.Fault) bool {
	if form == transport.Plain {
		return fault == nil && refusesMethod(resp.Status)
	}
	return fault != nil && fault.Cause == transport.TunnelRefused &&
		(fault.Status == http.StatusForbidden || refusesMethod(fault.Status))
}

func refusesMethod(status int) bool {
	return status == http.StatusMethodNotAllowed || status == http.StatusNotImplemented
}

// sendAs is like roundTrip, but in the given form.
func (s *Sender) sendAs(ctx context.Context, o *Order, form transport.Form) (*message.Response, *transport.Fault) {
	o.Attempt.Form = form
	resp, fault := s.roundTrip(ctx, o)
	replacesTunnel := form == transport.Plain && o.Request.Inside != message.NoTunnel
	if replacesTunnel && fault == nil && resp.Status == http.StatusForbidden && transport.IsMarked(&resp.Head) {
		return nil, asRefusedTunnel(o, resp)
	}
	return resp, fault
}

// sendWithoutTunnel sends the request of o in the plain form, after its tunnel has been refused. A
// response that looks like that refusal means that the proxy forbids the site in both forms.
func (s *Sender) sendWithoutTunnel(
	ctx context.Context, o *Order, refusal *transport.Fault,
) (*message.Response, *transport.Fault) {
	resp, fault := s.sendAs(ctx, o, transport.Plain)
	if fault == nil && resp.Status == refusal.Status && !refusal.Marked && o.Request.Inside != message.NoTunnel {
		return nil, asRefusedTunnel(o, resp)
	}
	return resp, fault
}

// asRefusedTunnel closes the response with which the proxy seems to have refused a plain request,
// and returns the fault that the client's tunnel would have had. A client that has asked for a
// tunnel would take the response for the site's.
func asRefusedTunnel(o *Order, resp *message.Response) *transport.Fault {
	defer resp.Body.Close()
	fault := &transport.Fault{Cause: transport.TunnelRefused, Progress: transport.Connected, Status: resp.Status}

	// The response can be the site's after all, and a site can even imitate a proxy's mark.
	switch {
	case transport.IsMarked(&resp.Head) && o.Request.Repeatable():
	case o.MayResend:
		o.Attempt.HiddenSend = true
	default:
		fault.Progress = transport.Sent
	}
	return fault
}

// resendInTunnel sends the request of o through a tunnel, after the response to its plain form may
// have been the proxy's refusal. If there is no tunnel to be had, it returns that response.
func (s *Sender) resendInTunnel(
	ctx context.Context, o *Order, plain *message.Response,
) (*message.Response, *transport.Fault) {
	kept := plain.Copy(site.BodyLimit)
	if kept == nil { // A proxy's refusal is short.
		return plain, nil
	}
	plain.Body.Close()

	// The site may have got the plain request, so the second request takes a turn of its own.
	if !s.admit(ctx, o) {
		return kept, nil
	}

	o.Attempt.ExpectsRefusal = true
	resp, fault := s.sendAs(ctx, o, transport.Tunnelled)
	if mayRefuseForm(transport.Tunnelled, resp, fault) {
		o.Attempt.Form = transport.Plain
		return kept, nil
	}
	o.Attempt.HiddenSend = fault != nil || resp.Status == kept.Status
	return resp, fault
}
