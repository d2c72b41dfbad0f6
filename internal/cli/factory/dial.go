package factory

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/publictls"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const dialTimeout = 10 * time.Second

// EnvPin has the pin of the certificate of an API and its gateway.
const EnvPin = "EGRESS_PINNED_KEY"

// usePin makes c and o trust exactly the key that the environment names, if it names one.
func (c *API) usePin(o *client.Options) (err error) {
	pin := strings.TrimSpace(os.Getenv(EnvPin))
	if pin == "" {
		return nil
	}
	if c.tls, err = publictls.ClientConfig(pin); err != nil {
		return exit.Usagef("%s %w", EnvPin, err)
	}
	o.HTTPClient = &http.Client{Transport: &http.Transport{TLSClientConfig: c.tls, TLSHandshakeTimeout: dialTimeout}}
	return nil
}

func (c *API) checkReachable(ctx context.Context, u *url.URL) error {
	conn, err := c.Dial(ctx, u)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case untrusted, errors.Is(err, publictls.ErrOtherKey):
		return exit.Unreachablef("the API at %s is not trusted: %w; for epx up or epx serve, set %s as epx env --as NAME prints it there",
			c.Where, err, EnvPin)
	case err != nil:
		return exit.Unreachablef("the API at %s is not reachable: %w", c.Where, err)
	}

	_ = conn.Close()
	return nil
}

// Dial connects to the API or its gateway, with TLS if the URL says so.
func (c *API) Dial(ctx context.Context, u *url.URL) (net.Conn, error) {
	if u.Scheme != "https" {
		return DialURL(ctx, u)
	}
	return (&tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: c.tls}).DialContext(ctx,
		"tcp", proxyenv.AddressOf(u))
}

// DialURL opens a TCP connection to the host and port of u.
func DialURL(ctx context.Context, u *url.URL) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", proxyenv.AddressOf(u))
}

// TamperProof reports whether responses from a URL are encrypted or cross no network.
func TamperProof(u *url.URL) bool {
	address, err := netip.ParseAddr(u.Hostname())
	isLocal := u.Hostname() == "localhost" || err == nil && address.IsLoopback()
	return u.Scheme == "https" || isLocal && u.Path != through.UnencryptedPath
}
