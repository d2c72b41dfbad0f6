package vendors

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

const (
	// otherExits is how many further exits must equal the first to fail the check. Two IDs can get
	// the same address by chance.
	otherExits = 3
	// maxAddressPage bounds the response of --check-url.
	maxAddressPage = 64 << 10
	fetchTimeout   = 40 * time.Second
)

// vendorCheck fetches a page that shows the caller's address, through the gateway and one vendor.
type vendorCheck struct {
	proxy   *v1alpha1.Proxy
	page    *url.URL
	gateway *route.Gateway
	dial    through.DialFunc
}

// checkVendor finds templates that a vendor accepts but does not understand, which a probe cannot.
func (o *CreateOptions) checkVendor(ctx context.Context, p *v1alpha1.Proxy, page *url.URL) (err error) {
	c := vendorCheck{proxy: p, page: page}
	if c.gateway, err = route.Find(ctx, o.Installation, &route.Flags{}); err != nil {
		return err
	}
	if c.dial, err = c.gateway.Dialer(ctx); err != nil {
		return err
	}

	sessions := fleet.RotatingSpec(p.Spec.Rotating).KeepsSessions()
	first, err := c.newExit(ctx, sessions, sessions)
	if err != nil {
		return err
	}

	for range otherExits {
		other, err := c.newExit(ctx, sessions, false)
		switch {
		case err != nil:
			return err
		case other == first:
			continue
		case sessions:
			fmt.Fprintf(o.Notes, "One ID kept the exit %s, and another got %s.\n", first, other)
		default:
			fmt.Fprintf(o.Notes, "Two connections got the exits %s and %s.\n", first, other)
		}
		return nil
	}

	return fmt.Errorf("%d exits in a row had the address %s; compare the endpoint and the templates with the vendor's documentation",
		otherExits+1, first)
}

// newExit returns the address of a new session, or of a connection without one. With twice, it also
// checks that the session keeps it.
func (c *vendorCheck) newExit(ctx context.Context, inSession, twice bool) (string, error) {
	parameters := []string{"namespace=" + c.proxy.Namespace, attributeSource + "=" + c.proxy.Name}
	if inSession {
		session := "epx-check-" + rand.Text()
		parameters = append(parameters, "session="+session, "ttl=60")
		defer c.gateway.API.EndSession(ctx, session) //nolint:errcheck // its ttl ends it otherwise
	}

	address, name, err := c.fetch(ctx, parameters)
	if err != nil || !twice {
		return address, err
	}

	again, nameAgain, err := c.fetch(ctx, parameters)
	switch {
	case err != nil:
		return "", err
	case nameAgain != name:
		return "", errors.New("the vendor could not serve an ID twice, so the gateway replaced it; try again")
	case again != address:
		return "", fmt.Errorf("one ID got the exits %s and %s, so the vendor does not keep sessions; compare the templates with its documentation",
			address, again)
	}
	return address, nil
}

// fetch returns the address on the page, and the gateway's name of the exit.
func (c *vendorCheck) fetch(ctx context.Context, parameters []string) (address, exit string, err error) {
	via, err := c.gateway.Access.ProxyURL(parameters...)
	if err != nil {
		return "", "", err
	}

	var answer route.Response
	transport := answer.Transport(via.User, c.dial)
	defer transport.CloseIdleConnections()

	roots, err := new(upstream.Roots).Pool([]byte(c.proxy.Spec.Endpoint.SiteCA))
	if err != nil {
		return "", "", fmt.Errorf("spec.endpoint.siteCA: %w", err)
	}

	transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.page.String(), nil)
	if err != nil {
		return "", "", errors.New("the URL is invalid")
	}

	res, err := transport.RoundTrip(req)
	if err != nil {
		return "", "", err
	}
	defer res.Body.Close() //nolint:errcheck // only read

	if err := answer.Read(res); err != nil {
		return "", "", err
	}
	if answer.Proxy != c.proxy.Namespace+"/"+c.proxy.Name {
		return "", "", fmt.Errorf("the proxy %s also has %s=%s, and got the request",
			answer.Proxy, attributeSource, c.proxy.Name)
	}

	body, err := io.ReadAll(io.LimitReader(res.Body, maxAddressPage))
	if address = health.ExitIn(body); err == nil && (address == "" || res.StatusCode != http.StatusOK) {
		err = fmt.Errorf("the response has the status %d, but must have 200 and the address as plain text, in a JSON field such as ip, or as a line ip=ADDRESS",
			res.StatusCode)
	}
	return address, answer.Exit, err
}
