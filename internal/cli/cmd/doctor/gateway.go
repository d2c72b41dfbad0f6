package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

func (d *doctor) checkGateway(ctx context.Context) (string, error) {
	message, err := d.reachGateway(ctx, "wait=0")
	if err != nil {
		return "", err
	}
	if err := route.CheckCADates(d.gateway.Access.CACertificate, time.Now()); err != nil {
		return "", warningError{err}
	}
	return message, nil
}

// reachGateway sets d.gateway, whose user name has the selector and more, and d.dial.
func (d *doctor) reachGateway(ctx context.Context, more ...string) (_ string, err error) {
	parameters, err := (&route.Flags{Selection: d.selection}).Parameters(d.Namespace())
	if err != nil {
		return "", err
	}
	if d.gateway, err = route.GatewayOf(ctx, d.client, append(parameters, more...)); err != nil {
		return "", err
	}
	if d.dial, err = d.gateway.Dialer(ctx); err != nil {
		return "", err
	}

	var rejected *through.RejectedError
	switch err := through.Check(ctx, d.dial, d.gateway.Access.Credentials); {
	case err == nil:
		return d.gateway.Access.URL + " accepts the credentials", nil
	case !errors.As(err, &rejected):
		return "", fmt.Errorf("the gateway at %s is not reachable: %w%s",
			d.gateway.Access.URL, err, d.logOf("egress-gateway"))
	default:
		return "", fmt.Errorf("%w; check that its --api leads to this operator, and that both have the same GATEWAY_TOKEN", err)
	}
}

func (d *doctor) checkSite(ctx context.Context) (string, error) {
	if d.site == nil {
		return "not checked; pass a URL", nil
	}

	var answer route.Response
	transport := answer.Transport(d.gateway.URL.User, d.dial)
	transport.TLSClientConfig = &tls.Config{RootCAs: d.siteRoots()}
	res, err := fetch(ctx, d.site, transport) //nolint:bodyclose // fetch closes it
	if err == nil {
		err = answer.Read(res)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", output.RedactedURL(d.site), err)
	}

	message := fmt.Sprintf("%s responded with %d through %s",
		output.RedactedURL(d.site), res.StatusCode, d.label(answer.Proxy))
	switch {
	case res.Header.Get("Proxy-Status") != "" && res.StatusCode >= 400 || res.StatusCode >= 500:
		return "", fmt.Errorf("%s; the site is down, or the proxy cannot or may not connect to it", message)
	case res.StatusCode == http.StatusForbidden || res.StatusCode == http.StatusTooManyRequests:
		return "", fmt.Errorf("%s; if the site has banned this exit, report it with epx ban", message)
	}
	return message, nil
}

// fetch gets the head of a response, and follows no redirect.
func fetch(ctx context.Context, u *url.URL, transport *http.Transport) (*http.Response, error) {
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}

	res, err := transport.RoundTrip(req)
	if err == nil {
		_ = res.Body.Close()
	}
	return res, err
}
