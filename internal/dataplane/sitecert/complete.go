package sitecert

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"net/url"
	"regexp"
	"slices"
)

const (
	// MaxDownload is the most bytes that are downloaded from one issuer URL of a certificate.
	MaxDownload = 64 << 10
	// maxFetches bounds the HTTP requests, including redirects, that download the missing
	// intermediates of one certificate chain.
	maxFetches = 5
)

// Source downloads the issuer certificates to which a certificate links.
type Source struct {
	// Principal identifies the client that waits for the download.
	Principal string
	// Proxy identifies the proxy through which Fetch sends its requests.
	Proxy string
	// Fetch sends one GET for an http URL. It returns the zero Download if the request is not
	// allowed, fails or outlasts ctx.
	Fetch func(ctx context.Context, link *url.URL) Download
}

// Download has either the body of a successful response, of at most MaxDownload bytes, or the
// Location of a redirect.
type Download struct {
	Body     []byte
	Location string
}

// Complete downloads missing intermediates from the issuer URLs in a chain's certificates (RFC
// 5280, section 4.2.2.1). It is for an error whose method Incomplete returns true, and reports
// whether Verify now accepts the chain. It blocks until the search has finished or ctx ends.
func (v *Verifier) Complete(ctx context.Context, failed *Error, from Source) bool {
	c := &failed.chain
	key := searchKey{leaf: sha256.Sum256(c.leaf().Raw), issuer: c.issuerKey(), principal: from.Principal}
	end, err := v.searches.begin(ctx, key)
	if err != nil {
		return false
	}
	defer end()

	if v.validWithRemembered(c) {
		return true
	}
	if v.searches.failedRecently(key, from.Proxy) {
		return false
	}

	path := v.search(ctx, c, from)
	if path == nil {
		v.searches.noteFailure(ctx, key, from.Proxy)
		return false
	}
	v.intermediates.Add(key.issuer, copies(path[1:]))
	return true
}

// copies returns copies of the certificates. Parsed certificates point into the downloaded files
// and handshake messages, which the copies allow to be freed.
func copies(certificates []*x509.Certificate) (copied []*x509.Certificate) {
	for _, certificate := range certificates {
		copied = append(copied, parseDER(slices.Clone(certificate.Raw))...)
	}
	return copied
}

// search downloads the missing intermediates of c through from. It returns a valid certificate path
// for c, or nil.
func (v *Verifier) search(ctx context.Context, c *chain, from Source) []*x509.Certificate {
	var fetched []*x509.Certificate
	var queue links
	for _, certificate := range slices.Backward(c.sent) {
		// The missing certificate is most likely the issuer of the last certificate sent.
		queue.addIssuersOf(certificate)
	}

	for i := 0; i < min(len(queue), maxFetches) && ctx.Err() == nil; i++ {
		link := queue[i]
		download := from.Fetch(ctx, link)
		var next links
		if target, err := link.Parse(download.Location); err == nil && download.Location != "" {
			next.add(target)
		}

		for _, certificate := range parseCertificates(download.Body) {
			fetched = append(fetched, certificate)
			next.addIssuersOf(certificate)
		}

		if path, err := v.path(c, fetched); err == nil {
			return path
		}
		queue = slices.Insert(queue, i+1, slices.DeleteFunc(next, queue.has)...)
	}
	return nil
}

// links is a list of distinct URLs from which issuer certificates may be downloaded.
type links []*url.URL

var (
	plainHost   = regexp.MustCompile(`^[A-Za-z0-9._:-]+$`)
	plainTarget = regexp.MustCompile(`^/[!-~]*$`)
)

// add appends link if it may be fetched. It accepts only http URLs, as browsers do, because an
// https URL would need another certificate to be verified.
func (l *links) add(link *url.URL) {
	const maxHost, maxTarget = 253, 1001
	short := len(link.Hostname()) <= maxHost && len(link.RequestURI()) <= maxTarget
	valid := short && link.Scheme == "http" && link.User == nil &&
		plainHost.MatchString(link.Hostname()) && plainTarget.MatchString(link.RequestURI())
	if valid && len(*l) < maxFetches && !l.has(link) {
		*l = append(*l, link)
	}
}

func (l *links) has(link *url.URL) bool {
	return slices.ContainsFunc(*l, func(known *url.URL) bool { return *known == *link })
}

func (l *links) addIssuersOf(certificate *x509.Certificate) {
	for _, text := range certificate.IssuingCertificateURL {
		if link, err := url.Parse(text); err == nil {
			l.add(link)
		}
	}
}
