package transport

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/sitecert"
)

// Filter decides whether the transport may send a request of its own on behalf of a client.
type Filter interface {
	// Allows reports whether the client could have sent req. It does not block.
	Allows(req *message.Request) bool
}

// completeChain fetches the intermediates whose absence has caused err, and reports whether another
// handshake will succeed. The failed connection must be closed, so that the attempt never has two
// connections to its proxy.
func (t *Transport) completeChain(ctx context.Context, a *Attempt, err error) bool {
	untrusted, is := errors.AsType[*sitecert.Error](err)
	if !is || !untrusted.Incomplete() || a.Filter == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, t.o.ConnectTimeout)
	defer cancel()
	return t.verifier.Complete(ctx, untrusted, sitecert.Source{
		Principal: a.Owner.Principal, Proxy: a.ProxyID,
		Fetch: func(ctx context.Context, link *url.URL) sitecert.Download { return t.download(ctx, a, link) },
	})
}

// download fetches link through the attempt's exit. a.User counts the bytes.
func (t *Transport) download(ctx context.Context, a *Attempt, link *url.URL) sitecert.Download {
	req := requestFor(link)
	if !a.Filter.Allows(req) {
		return sitecert.Download{}
	}

	own := &Attempt{Route: a.Route, ConnectTimeout: t.o.ConnectTimeout}
	own.User = downloader{a.User}
	resp, fault := t.RoundTrip(ctx, req, own)
	if fault != nil {
		return sitecert.Download{}
	}
	defer resp.Body.Close()

	if location := resp.Find("Location"); location != nil && resp.Status/100 == 3 {
		return sitecert.Download{Location: location.Value}
	}
	if resp.Status != http.StatusOK || resp.Length > sitecert.MaxDownload {
		return sitecert.Download{}
	}

	body := resp.Body.Peek(sitecert.MaxDownload, t.o.ConnectTimeout)
	if !body.Complete || len(body.Content) > sitecert.MaxDownload {
		return sitecert.Download{}
	}
	return sitecert.Download{Body: append([]byte(nil), body.Content...)}
}

func requestFor(link *url.URL) *message.Request {
	return &message.Request{
		Method: http.MethodGet,
		Target: "http://" + link.Host + link.RequestURI(),
		Fields: []message.Field{
			{Name: "Host", Value: link.Host, Kind: message.Host},
			{Name: "User-Agent", Value: "egress-gateway", Kind: message.EndToEnd},
		},
		Host:      link.Hostname(),
		Address:   net.JoinHostPort(link.Hostname(), cmp.Or(link.Port(), "80")),
		Authority: link.Host, Path: link.RequestURI(), Client: message.NoClient{},
	}
}

// downloader wraps the User of an attempt while the attempt fetches an intermediate certificate.
type downloader struct{ User }

// Received does not tell the User that data has arrived, because the data is not from the site.
func (downloader) Received() {}

// Detach keeps no connection, because the next download rarely follows soon.
func (downloader) Detach(func()) bool { return false }
