package send

import (
	"errors"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// withVendorsFields returns req with the fixed header fields that are configured for the proxy p.
// It changes only a copy of req, because the next try may use another proxy.
func withVendorsFields(req *message.Request, p *gatewayapi.Proxy) *message.Request {
	headers := p.Rotating.AddedHeaders()
	if len(headers) == 0 || req.IsTunnel() {
		return req
	}

	own := *req
	own.Head = req.Clone()
	for _, h := range headers {
		own.Fields = slices.DeleteFunc(own.Fields, func(f message.Field) bool { return f.Is(h.Name) })
		own.Fields = append(own.Fields, message.Field{Name: h.Name, Value: h.Value})
	}
	return &own
}

// vendorsError returns the error that resp describes if resp is the proxy vendor's own error
// response inside a tunnel, and otherwise nil. Outside tunnels, the transport finds such errors.
func vendorsError(o *Order, resp *message.Response) *proxyspec.VendorError {
	p := o.Exit.Proxy()
	if resp.Status < http.StatusBadRequest || !o.Attempt.Tunnels(o.Request) ||
		!p.Rotating.ReadsTunnels(p.SiteCA, p.PerRequest) {
		return nil
	}
	err := p.Upstream.Explain(&resp.Head, func() []byte { return resp.Peek(site.BodyLimit).Content })
	explained, _ := errors.AsType[*proxyspec.VendorError](err)
	return explained
}
