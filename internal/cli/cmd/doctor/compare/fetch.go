package compare

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// A request may wait for its turn at a paced site, which leaves it as long again for the response.
	waitParameter  = "wait=10"
	requestTimeout = 20 * time.Second
	// No exit of a group is begun after groupTimeout.
	groupTimeout = time.Minute
	// bodyTimeout is how long the gateway waits for a body that a rule needs.
	bodyTimeout     = time.Second
	maxHeadBytes    = 256 << 10
	maxMessageBytes = 300
	maxPageBytes    = 2 << 20
)

// Fetcher sends pinned requests, which the gateway neither repeats nor learns from.
type Fetcher struct {
	URL    *url.URL
	Header http.Header
	Dial   through.DialFunc
	// User has the gateway's credentials, with the selector.
	User *url.Userinfo
	// Roots verify the site and the gateway's certificates for it.
	Roots *x509.CertPool
	// Inspect is false without a CA.
	Inspect bool
	// ReadsSites is false if the groups may have a Site that epx does not know.
	ReadsSites bool
}

// Fetch fills in the responses of the groups. It blocks for at most three minutes, and has one
// request under way for each group, apart from one Burst. The error is that of ctx.
func (f *Fetcher) Fetch(ctx context.Context, groups []Group) error {
	var running sync.WaitGroup
	began := time.Now()
	for i := range groups {
		running.Go(func() {
			g := &groups[i]
			for j := 0; j < len(g.Exits) && time.Since(began) < groupTimeout; j++ {
				f.try(ctx, g, &g.Exits[j])
			}
		})
	}

	running.Wait()
	if i := slices.IndexFunc(groups, func(g Group) bool { return g.wantsBurst() }); i >= 0 {
		groups[i].Burst = f.burst(ctx, &groups[i])
	}
	return ctx.Err()
}

// try sends the inspected request first. A ban that begins between the two then cannot look like a
// block of the handshake.
func (f *Fetcher) try(ctx context.Context, g *Group, e *Exit) {
	pin := pinTo(g, e)
	passthrough := g.spec != nil && g.spec.Passthrough && f.URL.Scheme == "https"
	if f.Inspect && !passthrough {
		e.Inspected = f.get(ctx, g, f.URL, pin, client.Inspect)
	}
	e.Uninspected = f.get(ctx, g, f.URL, pin)
	if !f.ReadsSites && site.IsOwnRule(e.Inspected.Rule) && e.Uninspected.Status == e.Inspected.Status {
		e.Uninspected.Result = Unknown
		e.Uninspected.Rule = ""
		e.Uninspected.Message = ""
	}

	if e.refusesInspection() && f.URL.Scheme == "https" && !g.mirrors() {
		e.Mirrored = f.get(ctx, g, f.URL, pin, client.Inspect, client.Mirror)
	}
	control, err := url.Parse(f.URL.Scheme + "://" + f.URL.Host + g.controlPath())
	switch {
	case err != nil || control.RequestURI() == f.URL.RequestURI():
	case e.Inspected.Result == site.OK || e.Uninspected.Result == site.OK:
	case e.Uninspected.Result == site.Banned:
		e.Control = f.get(ctx, g, control, pin)
	case e.Inspected.Result == site.Banned:
		e.Control = f.get(ctx, g, control, pin, client.Inspect)
	}
}

func pinTo(g *Group, e *Exit) string { return "pin/" + g.Namespace + "/" + e.Proxy }

// get sends one request on a connection of its own, and follows no redirect.
func (f *Fetcher) get(ctx context.Context, g *Group, u *url.URL, words ...string) Response {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return Response{Result: Failed, Message: "the URL is invalid"}
	}

	req.Header = f.Header
	transport := f.transport(words)
	defer transport.CloseIdleConnections()

	res, err := transport.RoundTrip(req)
	var rejected *rejectedError
	switch {
	case errors.As(err, &rejected):
		return rejected.Response
	case errors.Is(err, context.DeadlineExceeded):
		return Response{Result: Failed, Message: fmt.Sprintf("there was no response within %s", requestTimeout)}
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return Response{
			Result:  Failed,
			Message: "epx does not trust the site's certificate; if it has a private CA, name that in SSL_CERT_FILE",
		}
	case err != nil:
		return Response{Result: Failed, Message: brief(err.Error())}
	}
	defer res.Body.Close() //nolint:errcheck // only read
	defer time.AfterFunc(bodyTimeout, cancel).Stop()

	if errorCode(res) != "" {
		return rejection(res)
	}

	head := headOf(res)
	body, err := io.ReadAll(io.LimitReader(res.Body, site.BodyLimit)) // The rules read what has arrived.
	content := site.Content(head, body)
	r := Response{Status: res.StatusCode, Bytes: len(content), Partial: err != nil || len(content) == site.BodyLimit}
	r.Title, _ = site.Title(string(content))
	if slices.Contains(words, client.Inspect) && res.Header.Get("X-Egress-Tries") != "" {
		r.Result = cmp.Or(site.Result(res.Header.Get("X-Egress-Result")), site.OK)
		r.Rule = brief(res.Header.Get("X-Egress-Rule"))
	} else {
		verdict := classify(site.Site{Spec: g.spec}, u.RequestURI(), head,
			message.Prefix{Content: body, Err: err}, res.Body)
		r.Result = verdict.Result
		r.Rule = verdict.Rule
	}

	if r.Result == site.OK && r.Rule == "" && r.Status >= http.StatusInternalServerError {
		r.Result = Failed
		r.Message = fmt.Sprintf("the site responded with %d", r.Status)
	}
	return r
}

// transport offers HTTP/2 like most clients, and unlike the gateway without mirror.
func (f *Fetcher) transport(words []string) *http.Transport {
	password, _ := f.User.Password()
	name := f.User.Username() + "," + strings.Join(words, ",") + "," + waitParameter
	return &http.Transport{
		Proxy:       http.ProxyURL(&url.URL{Scheme: "http", Host: "gateway", User: url.UserPassword(name, password)}),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return f.Dial(ctx) },
		OnProxyConnectResponse: func(_ context.Context, _ *url.URL, _ *http.Request, res *http.Response) error {
			if res.StatusCode == http.StatusOK {
				return nil
			}
			return &rejectedError{rejection(res)}
		},
		TLSClientConfig:        &tls.Config{RootCAs: f.Roots, MinVersion: tls.VersionTLS12},
		ForceAttemptHTTP2:      true,
		MaxResponseHeaderBytes: maxHeadBytes,
	}
}

// rejectedError is a response to CONNECT other than success.
type rejectedError struct{ Response }

func (e *rejectedError) Error() string { return e.Message }

// errorCode returns the code of a response that comes from the gateway or a proxy, and not from the
// site.
func errorCode(res *http.Response) string {
	_, code, found := strings.Cut(res.Header.Get("Proxy-Status"), "error=")
	if !found || res.StatusCode < http.StatusBadRequest {
		return ""
	}
	code, _, _ = strings.Cut(code, ";")
	return brief(code)
}

func rejection(res *http.Response) Response {
	text, _ := io.ReadAll(io.LimitReader(res.Body, maxMessageBytes)) // The code suffices.
	return Response{Result: Failed, Error: errorCode(res), Message: brief(cmp.Or(string(text), res.Status))}
}

// brief returns the beginning of the first line of a text from a server.
func brief(text string) string {
	text, _, _ = strings.Cut(text[:min(len(text), maxMessageBytes)], "\n")
	return strings.ToValidUTF8(strings.TrimSpace(text), "")
}

// classify applies the rules and the expected texts as the gateway would. Only the texts need the
// rest of the body.
func classify(s site.Site, path string, head *message.Head, start message.Prefix, rest io.Reader) site.Classification {
	verdict := s.Classify(path, head, func() []byte { return start.Content })
	req := &message.Request{Method: http.MethodGet, Path: path}
	return s.CheckExpected(site.Summary{Classification: verdict}, req, head, func() message.Prefix {
		more, err := io.ReadAll(io.LimitReader(rest, maxPageBytes))
		return message.Prefix{
			Content:  slices.Concat(start.Content, more),
			Complete: start.Err == nil && err == nil && len(more) < maxPageBytes,
		}
	}).Classification
}

func headOf(res *http.Response) *message.Head {
	head := &message.Head{Status: res.StatusCode}
	for name, values := range res.Header {
		for _, value := range values {
			head.Fields = append(head.Fields, message.Field{Name: name, Value: value})
		}
	}
	return head
}
