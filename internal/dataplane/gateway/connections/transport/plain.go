package transport

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// forward sends a plain request to an HTTP proxy, whose own responses look like those of the site.
func (a *Attempt) forward(
	ctx context.Context, req *message.Request, hop http1.Hop,
) (*message.Response, *message.RoundTripError) {
	hop.Proxy = true
	hop.Authorization = a.Authorization
	hop.Explain = (*exchange)(a).explain

	resp, failed := http1.RoundTrip(ctx, req, hop)
	if failed == nil && resp.Status >= http.StatusBadRequest && a.Authorization != "" && a.Proxy.Password != "" {
		hideEchoedPassword(a.Proxy, hop.Conn, req, resp)
	}
	return resp, failed
}

// explain returns an error if the response to a plain request is the proxy's own.
func (x *exchange) explain(conn *wire.Conn, response *message.Head) error {
	if response.Status < http.StatusBadRequest {
		return nil
	}

	err := x.Proxy.Explain(response, upstream.ErrorBody(conn, response))
	if err == nil && upstream.SaysFull(response) {
		return &upstream.RefusedError{Status: response.Status, Busy: true}
	}
	if err == nil && upstream.SaysUnroutable(response) {
		return &upstream.RefusedError{Status: response.Status, Unroutable: true}
	}
	return err
}

const echoNotice = "the gateway has removed this page, because it repeats the upstream proxy's credentials\n"

// hideEchoedPassword changes an error response if it repeats the password of the
// proxy p, as some error pages of proxies do. The status and the other fields stay, because the
// gateway's rules and the client act on them.
func hideEchoedPassword(p *proxyspec.Proxy, conn *wire.Conn, req *message.Request, resp *message.Response) {
	// Response.Peek would fix the limit for its later callers, some of which need more.
	if !p.IsEchoedIn(&resp.Head, upstream.ErrorBody(conn, &resp.Head)()) {
		return
	}

	notice := &replacedBody{original: resp.Body}
	if req.Method != http.MethodHead {
		notice.Content = []byte(echoNotice)
	}
	resp.Body = notice
	resp.Length = int64(len(notice.Content))

	resp.Reason = http.StatusText(resp.Status)
	resp.Fields = append(slices.DeleteFunc(p.WithoutCredentials(resp.Fields), describesBody),
		message.Field{Name: "Content-Type", Value: "text/plain; charset=utf-8"},
		message.Field{Name: "Content-Length", Value: strconv.Itoa(len(echoNotice)), Kind: message.Framing})
}

func describesBody(f message.Field) bool {
	return f.Kind == message.Framing || f.Is("Content-Length") || f.Is("Content-Type") || f.Is("Content-Encoding")
}

// replacedBody is a body in memory that stands in for the original, which still owns the connection.
type replacedBody struct {
	message.Buffer
	original message.Body
}

// Close implements message.Body.
func (b *replacedBody) Close() { b.original.Close() }
