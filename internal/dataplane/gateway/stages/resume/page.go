package resume

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// page describes a body that does not support ranges, and that was still incomplete when the
// gateway stopped holding it back. It is continued by a refetch, which is a request for the whole
// page whose response must begin with the bytes that the client has. The client then gets exactly
// the body of that response.
type page struct {
	// length is the length of the body, as in message.Head.
	length int64
	// version is a hash of the response's encoding, validators and cookies. The cookies must match
	// because the client keeps the head of the first response, and a form in the rest of another
	// response's body may need the cookie of that other response.
	version [sha256.Size]byte
}

func pageOf(resp *message.Head) page {
	var text []byte
	for _, name := range []string{"Content-Encoding", "ETag", "Last-Modified", "Set-Cookie"} {
		for _, f := range resp.Fields {
			if !f.Is(name) {
				continue
			}

			if name == "Set-Cookie" {
				// The attributes are left out, because a site that renews a cookie sends a later
				// expiry each time.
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
	// The refetch ignores the client's flow-control window, which does not grow while the refetch
	// catches up.
	m.Window = nil
	return furtherRequest(req, &m, now)
}

// digest is the size and the hash of the first bytes of a page. The gateway does not keep the bytes
// themselves.
type digest struct {
	size int64
	sum  [sha256.Size]byte
}

// begins reports whether content begins with the bytes of which d is the digest.
func (d digest) begins(content []byte) bool {
	return int64(len(content)) >= d.size && sha256.Sum256(content[:d.size]) == d.sum
}
