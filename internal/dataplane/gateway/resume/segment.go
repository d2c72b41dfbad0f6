package resume

import (
	"context"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
)

// segment is one response of a download, or a request for one that has failed.
type segment struct {
	// response is nil if the request has failed, and once the segment is closed.
	response *message.Response
	try      *exits.Try
	// request is nil for the first segment.
	request *pipeline.Request
	// continues says that the body has some of the rest of the download, from the position start in
	// the file on.
	continues bool
	start     int64
	// seam is where the download stood when the segment was requested.
	seam seam
}

// isAnswered reports whether the site has dealt with the request of s, so that the same request
// would hardly get a better response.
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
