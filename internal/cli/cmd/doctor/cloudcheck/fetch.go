package cloudcheck

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

const (
	dialTimeout  = 10 * time.Second
	fetchTimeout = 30 * time.Second
)

// fetch goes to the VM directly, because a gateway does not use a cordoned proxy.
func (t *trial) fetch(ctx context.Context) (string, error) {
	status, err := t.get(ctx, url.UserPassword(string(t.login.Data[corev1.BasicAuthUsernameKey]),
		string(t.login.Data[corev1.BasicAuthPasswordKey])))
	switch {
	case err != nil:
		return "", err
	case status >= http.StatusBadRequest:
		return "", fmt.Errorf("the response for the URL has the status %d", status)
	}
	return fmt.Sprintf("the URL responded with %d through the VM", status), nil
}

func (t *trial) fetchWithoutPassword(ctx context.Context) (string, error) {
	status, err := t.get(ctx, nil)
	if err == nil && status != http.StatusProxyAuthRequired {
		err = fmt.Errorf("a request without the password got the status %d instead of 407", status)
	}
	return "a request without the password is rejected", err
}

// get returns the status of the site, or that with which the proxy rejects a tunnel.
func (t *trial) get(ctx context.Context, user *url.Userinfo) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.Trial.URL, nil)
	if err != nil {
		return 0, errors.New("the URL is invalid")
	}

	address := net.JoinHostPort(t.proxy.Status.IP, strconv.Itoa(int(t.proxy.Status.Port)))
	transport := &http.Transport{
		DisableKeepAlives: true,
		Proxy:             http.ProxyURL(&url.URL{Scheme: "http", Host: address, User: user}), // dial adds the TLS.
		DialContext:       t.dial,
		OnProxyConnectResponse: func(_ context.Context, _ *url.URL, _ *http.Request, res *http.Response) error {
			if res.StatusCode != http.StatusOK {
				return &upstream.RefusedError{Status: res.StatusCode}
			}
			return nil
		},
	}

	res, err := transport.RoundTrip(req)
	if refused, ok := errors.AsType[*upstream.RefusedError](err); ok {
		return refused.Status, nil
	} else if err != nil {
		return 0, err
	}
	return res.StatusCode, res.Body.Close()
}

// dial accepts only the trial's certificate.
func (t *trial) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, uncheckedError{
			fmt.Errorf("the operator reaches the VM but this host does not, so the firewall may not admit it: %w", err),
		}
	}

	own, _ := pem.Decode(t.cert.Data[corev1.TLSCertKey])
	return tls.Client(conn, &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection compares the whole certificate
		VerifyConnection: func(s tls.ConnectionState) error {
			if own == nil || string(s.PeerCertificates[0].Raw) != string(own.Bytes) {
				return upstream.ErrOtherCertificate
			}
			return nil
		},
	}), nil
}
