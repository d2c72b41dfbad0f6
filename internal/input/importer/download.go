package importer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
)

const (
	pageTimeout  = 2 * time.Minute
	maxRedirects = 10
	// maxPages admits the largest list at 25 entries a page.
	maxPages = proxylist.MaxEntries / 25
)

var (
	errRedirects = fmt.Errorf("more than %d redirects", maxRedirects)
	errDowngrade = errors.New("the server redirects from https to http")

	nextLink = regexp.MustCompile(`(?i)<([^>]*)>[^,<]*;\s*rel="?next\b`)
)

// downloader fetches the pages of one list. Everything in a URL but its host may be a token, and a
// response may echo it, so errors are built only from the host and from fixed text.
type downloader struct {
	origin *url.URL
	// authorization is sent to the origin only.
	authorization string
	// mustBeWhole rejects a response that may have been cut off.
	mustBeWhole bool
	stderr      io.Writer
	// keep gets the body of each page.
	keep func([]byte)
}

// page is one response.
type page struct {
	body []byte
	// url is where the page was found, and next is the link in its header, if any.
	url  *url.URL
	next string
}

func (o *options) download(
	ctx context.Context, parser *proxylist.Parser, stderr io.Writer, keep func([]byte),
) ([]proxylist.Entry, error) {
	origin, err := url.Parse(o.url)
	if err == nil && !isHTTP(origin) && mayBeProxy(origin) {
		return nil, invalidf("the list's URL must start with https:// or http://; %s", o.proxyAdvice())
	}
	if err != nil || !isHTTP(origin) {
		return nil, invalidf("the list's URL is not a valid https:// or http:// URL; special characters in its user name and password must be percent-encoded")
	}

	d := downloader{origin, o.authorization, o.prune && !o.force, stderr, keep}
	if strings.ContainsFunc(d.authorization, func(r rune) bool { return r < ' ' }) {
		return nil, invalidf("%s must be one line", EnvAuthorization)
	}

	entries, err := d.all(ctx, parser, newProgress(stderr, "Downloading pages", 0))
	if err != nil && mayBeProxy(origin) {
		err = fmt.Errorf("%w; %s", err, o.proxyAdvice())
	}
	if err != nil {
		return nil, fmt.Errorf("the list at %s: %w", origin.Host, err)
	}
	return entries, nil
}

func (d *downloader) all(ctx context.Context, parser *proxylist.Parser, progress *progress) ([]proxylist.Entry, error) {
	visited := map[string]bool{}
	for address := d.origin; ; progress.step() {
		visited[address.RequestURI()] = true
		p, err := d.getPatiently(ctx, address, len(visited))
		var next string
		if err == nil {
			if next, err = parser.Page(p.body); err != nil {
				err = invalidError{err}
			}
		}

		if err != nil && len(visited) > 1 {
			err = fmt.Errorf("page %d: %w", len(visited), err)
		}
		if err != nil {
			return nil, err
		}

		d.keep(p.body)
		if next = cmp.Or(next, p.next); next == "" {
			break
		}

		switch address, err = p.url.Parse(next); {
		case err != nil || !sameOrigin(address, d.origin) && !sameOrigin(address, p.url):
			return nil, invalidf("the list is partial: its next page is not on the same scheme, host and port")
		case visited[address.RequestURI()] || len(visited) == maxPages:
			return nil, invalidf("the list is partial: its next pages repeat or do not end within %d pages", maxPages)
		}
	}

	entries, err := parser.Entries()
	if err != nil {
		return nil, invalidError{err}
	}
	return entries, nil
}

func (d *downloader) get(ctx context.Context, address *url.URL) (page, error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return page{}, withoutURL(err)
	}

	req.Header.Set("User-Agent", "epx/"+strings.Trim(version.Text(), "()"))
	d.authorize(req)
	resp, err := (&http.Client{CheckRedirect: d.redirect}).Do(req)
	if err != nil {
		return page{}, withoutURL(err)
	}
	defer func() { _ = resp.Body.Close() }()

	if code := resp.StatusCode; code != http.StatusOK {
		return page{}, &statusError{code, retryAfter(resp.Header.Get("Retry-After"))}
	}

	body, err := readBounded(resp.Body, resp.ContentLength)
	if err != nil {
		return page{}, withoutURL(err)
	}

	// A response without any framing ends when the connection does, so only its last character can
	// show that it was cut off.
	unframed := resp.ProtoMajor == 1 && resp.ContentLength < 0 && len(resp.TransferEncoding) == 0 && !resp.Uncompressed
	if text := bytes.TrimRight(body, "\x00"); d.mustBeWhole && unframed &&
		len(text) > 0 && !bytes.ContainsAny(text[len(text)-1:], "\r\n]}") {
		return page{}, errors.New("the download may be incomplete: it has no length and ends within a line; check it, then add --force")
	}

	p := page{body: body, url: resp.Request.URL}
	if m := nextLink.FindStringSubmatch(strings.Join(resp.Header.Values("Link"), ",")); m != nil {
		p.next = m[1]
	}
	return p, nil
}

// statusError is a response other than 200.
type statusError struct {
	code       int
	retryAfter time.Duration
}

func (e *statusError) Error() string {
	text := fmt.Sprintf("the server responded with %d %s", e.code, http.StatusText(e.code))
	if e.deniesAccess() {
		text += "; check the token in the URL or in " + EnvAuthorization
	}
	return text
}

func (e *statusError) deniesAccess() bool {
	return e.code == http.StatusUnauthorized || e.code == http.StatusForbidden
}

// retryAfter returns 0 for a missing or invalid field.
func retryAfter(field string) time.Duration {
	if at, err := http.ParseTime(field); err == nil {
		return time.Until(at)
	}
	seconds, _ := strconv.ParseUint(field, 10, 32)
	return time.Duration(seconds) * time.Second
}

func (d *downloader) authorize(req *http.Request) {
	req.Header.Del("Authorization")
	switch user := d.origin.User; {
	case !sameOrigin(req.URL, d.origin):
	case d.authorization != "":
		req.Header.Set("Authorization", d.authorization)
	case user != nil:
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
	}
}

func (d *downloader) redirect(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return errRedirects
	}
	if via[len(via)-1].URL.Scheme == "https" && req.URL.Scheme != "https" {
		return errDowngrade
	}

	req.Header.Del("Referer") // net/http puts the previous URL there
	d.authorize(req)
	return nil
}

func isHTTP(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}

// mayBeProxy reports whether a URL has the form of a proxy's, with a port and nothing after it.
func mayBeProxy(u *url.URL) bool {
	return u.Port() != "" && u.RequestURI() == "/"
}

func sameOrigin(a, b *url.URL) bool {
	standard := map[string]string{"http": "80", "https": "443"}[a.Scheme]
	return a.Scheme == b.Scheme && strings.EqualFold(a.Hostname(), b.Hostname()) &&
		cmp.Or(a.Port(), standard) == cmp.Or(b.Port(), standard)
}

// withoutURL keeps only causes that are known to be safe: the errors of net/http quote URLs, header
// fields and malformed responses.
func withoutURL(err error) error {
	if cause, ok := errors.AsType[invalidError](err); ok {
		return cause
	}

	for _, cause := range []error{context.Canceled, errRedirects, errDowngrade, http.ErrSchemeMismatch} {
		if errors.Is(err, cause) {
			return cause
		}
	}

	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return cause
	}
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return cause
	}

	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no complete response within %s", pageTimeout)
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return errors.New("the download is incomplete: the connection closed early")
	}
	return errors.New("the server did not send a complete, valid HTTP response")
}
