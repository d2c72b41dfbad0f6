package resume

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/responsebody"
)

// page describes a body that has no ranges, and whose hold has ended before it was complete. It is
// continued by a refetch, which is a request for the whole page whose response must begin with the
// bytes that the client has. The client then gets exactly the body of that response.
type page struct {
	// length is as in message.Head.
	length int64
	// version stands for the encoding, the validators and the cookies. The client keeps the head of
	// the first response, and a form in the rest of another body may need that body's cookie.
	version [sha256.Size]byte
}

func pageOf(resp *message.Head) page {
	var text []byte
	for _, name := range []string{"Content-Encoding", "ETag", "Last-Modified", "Set-Cookie"} {
		for _, f := range resp.Fields {
			if !f.Is(name) {
				continue
			}
			if name == "Set-Cookie" { // A site that renews a cookie sends a later expiry each time.
				f.Value, _, _ = strings.Cut(f.Value, ";")
			}
			text = fmt.Appendf(text, "%s%q", name, f.Value)
		}
	}
	return page{length: resp.Length, version: sha256.Sum256(text)}
}

// mayRefetch reports whether the body of resp is a page that may be fetched again if it breaks.
func mayRefetch(req *pipeline.Request, resp *message.Response) bool {
	if !req.Unfinished || req.Method != http.MethodGet || req.Length != 0 || resp.Status != http.StatusOK {
		return false
	}
	mayBeStream := responsebody.TreatmentOf(req.Request, &resp.Head) != responsebody.HoldWhole
	return !mayBeStream && req.Overlap().Allowed() && mayRepeat(req)
}

// refetchOf returns a request for the whole page of req.
func refetchOf(req *pipeline.Request, now time.Time) *pipeline.Request {
	m := *req.Request
	m.Window = nil // the client's window does not grow while the refetch catches up
	return furtherRequest(req, &m, now)
}

// digest stands for the first bytes of a page, which the gateway does not keep.
type digest struct {
	size int64
	sum  [sha256.Size]byte
}

// begins reports whether content begins with the bytes of d.
func (d digest) begins(content []byte) bool {
	return int64(len(content)) >= d.size && sha256.Sum256(content[:d.size]) == d.sum
}
