package resume

import (
	"context"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// segment is one of the responses from which a download is joined, or a failed request for such a
// response.
type segment struct {
	// response is nil if the request has failed, and once the segment is closed.
	response *message.Response
	try      *exits.Try
	// request is the request that was sent for this segment. It is nil for the first segment.
	request *pipeline.Request
	// continues says that the segment's body has some of the bytes that the download still lacks.
	continues bool
	// start is the position in the file at which the segment's body begins.
	start int64
	// seam has the last bytes that the download had delivered when the segment was requested.
	seam seam
}

// isAnswered reports whether the site has given a final response to the request of s, so that
// sending the same request again would hardly get a better response.
func (s *segment) isAnswered() bool {
	return s.response != nil && s.request.Classification.Result == site.OK &&
		s.response.Status < http.StatusInternalServerError
}

func (s *segment) close() {
	if s.response != nil {
		s.response.Body.Close()
		s.response = nil
	}
}

// cancellingBody ends the context of its request when it is closed.
type cancellingBody struct {
	message.Body
	cancel context.CancelFunc
}

// Close implements message.Body.
func (b cancellingBody) Close() {
	b.Body.Close()
	b.cancel()
}
