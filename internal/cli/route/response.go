package route

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

// gatewayAdvice is what to do about the gateway's own responses.
var gatewayAdvice = map[string]string{
	"destination_prohibited":    "the gateway rejects local and private hosts that its --allow-destinations does not cover (for epx up, use --gateway-arg=--allow-destinations=CIDR)",
	"no_match":                  "every matching proxy is at its lease limit or in cooldown",
	"upstream_refused":          "the proxy rejected its credentials or this destination, or is over its quota",
	"upstream_failed":           "the gateway cannot connect to the proxy, although the operator could",
	"destination_unavailable":   "the proxy cannot connect to the site",
	"destination_ip_unroutable": "the exit has no route to the site; an IPv6 exit cannot reach a site that has only IPv4",
	"account_exhausted":         "the vendor's account has no traffic left or is suspended; epx status shows the vendor's reason",
	"budget_exhausted":          "a budget keeps the request from every matching proxy; see epx get budgets",
	"no_exit":                   "the vendor has no exit for this selector, or cannot connect to the site",
	"vendor_limited":            "the vendor limits the rate of the account or for this site; try again later",
	"request_refused":           "the vendor does not allow this request",
	"site_prohibited":           "the vendor does not allow this site",
}

// Response is what the gateway says about one request, in the response to CONNECT or in the final one.
type Response struct{ Proxy, Exit string }

// Transport returns a transport through the gateway. The caller passes the final response to Read.
func (g *Response) Transport(user *url.Userinfo, dial through.DialFunc) *http.Transport {
	return &http.Transport{
		Proxy:       http.ProxyURL(&url.URL{Scheme: "http", Host: "gateway", User: user}),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		OnProxyConnectResponse: func(_ context.Context, _ *url.URL, _ *http.Request, res *http.Response) error {
			return g.Read(res)
		},
	}
}

// Read returns an error if res is a rejection by the gateway, and not a response of the site.
func (g *Response) Read(res *http.Response) error {
	if g.Proxy == "" {
		g.Proxy = res.Header.Get("X-Egress-Proxy")
		g.Exit = res.Header.Get("X-Egress-Exit")
	}

	if g.Proxy != "" || res.StatusCode < 400 {
		return nil
	}
	r := through.Rejection(res)
	return fmt.Errorf("%w: %s", r, cmp.Or(gatewayAdvice[r.Code], "see the gateway's reference"))
}
