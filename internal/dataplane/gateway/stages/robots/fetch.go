package robots

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

const (
	// maxRedirects is how many redirects are followed for robots.txt, as RFC 9309 asks. After more
	// redirects, the file counts as missing.
	maxRedirects = 5
	// fetchTime is how long a fetch of robots.txt may go on after the time for which its client may
	// wait has run out.
	fetchTime = 30 * time.Second
	// readTime is how long reading the body of robots.txt may take.
	readTime = 10 * time.Second
)

// fetch gets a robots.txt file. It sends inspected requests, so that blocked requests are retried.
// It returns a failure only if the site is not the cause. through, unless it is nil, names the exit
// to try first.
func (s *Stage) fetch(
	ctx context.Context, from *pipeline.Request, k key, through *exits.Affinity,
) (*file, *message.Failure) {
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.o.Clock.AfterFunc(s.waitLeft(from)+fetchTime, cancel).Stop()

	location := &url.URL{Scheme: "http", Host: k.authority, Path: filePath}
	to := message.Destination{Host: from.Host, Address: k.address}
	if k.secure && s.speaksTLS(limited, from, k) {
		location.Scheme = "https"
		to.Inside = message.TLSTunnel
		to.ServerName = k.host
	}

	for redirects := range maxRedirects + 1 {
		req := s.requestFor(from, k, location, to)
		req.Affinity = through
		if rejected := from.Filters.Check(req); rejected != nil {
			return nil, afterRedirects(rejected, redirects, to.Host)
		}

		resp, failed := s.next.RoundTrip(limited, req)
		from.Record.AddOwnRequest(requestlog.FetchRobots, &req.Record)
		switch {
		case ctx.Err() != nil && failed != nil:
			return nil, failure.NothingFree
		case failed != nil && !failure.IsSites(failed):
			return nil, failed
		case failed != nil && redirects == 0 && req.Responses == 0:
			return &file{state: unreachable}, nil
		case failed != nil:
			return &file{state: failing}, nil
		}

		f, next := s.read(req, resp, k.agent, cancel)
		if ctx.Err() != nil {
			return nil, failure.NothingFree
		}
		if f != nil {
			return f, nil
		}

		var err error
		if location, err = location.Parse(next); err != nil ||
			location.Scheme != "http" && location.Scheme != "https" || location.Hostname() == "" {
			break
		}
		to = destinationOf(location)
	}
	return &file{}, nil
}

// waitLeft returns how much longer the client of req may wait.
func (s *Stage) waitLeft(req *pipeline.Request) time.Duration {
	return max(req.From.Wait-s.o.Clock.Since(req.Record.Arrived), 0)
}

// speaksTLS reports whether the server uses TLS. It tries a handshake if from is a tunnel whose
// port does not show that. The handshake is not inspected, so its failure counts against no site.
func (s *Stage) speaksTLS(ctx context.Context, from *pipeline.Request, k key) bool {
	if !from.IsTunnel() || strings.HasSuffix(k.address, ":443") {
		return true
	}

	to := message.Destination{Host: from.Host, Address: k.address, Inside: message.TLSTunnel, ServerName: k.host}
	probe := s.requestFor(from, k, &url.URL{}, to)
	probe.Head = message.Head{Method: http.MethodConnect}
	probe.Inspected = false
	resp, failed := s.next.RoundTrip(ctx, probe)
	from.Record.AddOwnRequest(requestlog.TestTLS, &probe.Record)
	if failed == nil {
		resp.Body.Close()
	}
	return failed != failure.SiteHandshake
}

// afterRedirects returns the failure rejected. If robots.txt was redirected, it adds to the text
// that the client is refused because of the redirect's host, and not the host that it asked for.
func afterRedirects(rejected *message.Failure, redirects int, host string) *message.Failure {
	if redirects == 0 {
		return rejected
	}
	explained := *rejected
	explained.Text = fmt.Sprintf("the host's robots.txt redirects to %.253q, for which %s", host, rejected.Text)
	return &explained
}

func destinationOf(u *url.URL) message.Destination {
	to := message.Destination{Host: u.Hostname(), Address: u.Host}
	port := ":80"
	if u.Scheme == "https" {
		port = ":443"
		to.Inside = message.TLSTunnel
		to.ServerName = to.Host
	}

	if u.Port() == "" {
		to.Address = strings.TrimSuffix(u.Host, ":") + port
	}
	return to
}

// requestFor returns a request for the robots.txt at location, which may use only the exits of the
// namespace in k.
func (s *Stage) requestFor(from *pipeline.Request, k key, location *url.URL, to message.Destination) *pipeline.Request {
	if to.Inside == message.TLSTunnel {
		to.Mirror = from.Mirror
	}
	client := exits.Client{
		Principal: from.From.Principal, Password: from.From.Password,
		Filter: from.From.Filter, Selector: from.From.Selector + ",only " + k.namespace,
		Mirror: from.From.Mirror, Wait: s.waitLeft(from), OutlastsRunBudget: from.From.OutlastsRunBudget,
	}
	client.Filter.Namespaces = []string{k.namespace}

	req := &pipeline.Request{
		Request: &message.Request{
			Method: http.MethodGet, Fields: fieldsFor(&from.Head, location.Host, k.agent),
			Style: from.Style, Destination: to, Authority: location.Host,
			Path: strings.ReplaceAll(location.RequestURI(), " ", "%20"), Client: message.NoClient{},
		},
		From: &client, SiteHost: message.CanonicalHost(cmp.Or(to.ServerName, to.Host)),
		Inspected: true, Undelayed: true, Filters: from.Filters,
		Reason: send.Robots,
	}

	req.Target = "http://" + location.Host + req.Path
	req.Record.Begin(req.Method, req.Path, s.o.Clock.Now())
	return req
}

// read reads and closes resp. It returns the file, or else the location to which the file is
// redirected. abort cancels the request if reading takes too long.
func (s *Stage) read(
	req *pipeline.Request, resp *message.Response, agent string, abort func(),
) (_ *file, location string) {
	defer resp.Body.Close()
	result, moved := req.Classification.Result, resp.Find("Location")
	switch {
	case resp.Status == http.StatusTooManyRequests && result != site.Banned:
		return &file{state: failing}, ""
	case resp.Status/100 == 4 && req.Record.Forbidden():
		// A control request has got through, so the exit is not banned, and the file itself is
		// forbidden.
		return &file{}, ""
	case result == site.Banned, result != site.OK && resp.Status == http.StatusForbidden:
		return &file{state: refused}, ""
	case result != site.OK, resp.Status >= http.StatusInternalServerError:
		return &file{state: failing}, ""
	case resp.Status/100 == 3 && moved != nil:
		return nil, moved.Value
	case resp.Status/100 != 2:
		return &file{}, ""
	}
	defer s.o.Clock.AfterFunc(readTime, abort).Stop()

	var body limitedBuffer
	if err := resp.Body.Stream(&body); err != nil && !errors.Is(err, errFull) {
		return &file{state: failing}, ""
	}
	return &file{rules: parse(textOf(body.Content), agent)}, ""
}

var errFull = errors.New("enough of the file has arrived")

// limitedBuffer is a buffer that stops a body once it has more than maxFile bytes.
type limitedBuffer struct{ message.Buffer }

// Flush implements message.Sink.
func (b *limitedBuffer) Flush() error {
	if len(b.Content) > maxFile {
		return errFull
	}
	return nil
}

// textOf returns the text of a robots.txt body. It decompresses gzip, which some servers use
// unasked, and keeps only the complete lines within the first maxFile bytes.
func textOf(content []byte) string {
	if compressed, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
		// The error is ignored, because the compressed body may have been cut off.
		content, _ = io.ReadAll(io.LimitReader(compressed, maxFile+1))
	}
	if len(content) > maxFile {
		content = content[:bytes.LastIndexAny(content[:maxFile], "\r\n")+1]
	}
	return string(content)
}
