package resume

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// history collects the tries and errors of a download. They are added to the record of the client's
// request when the download is closed.
type history struct {
	// firstProblem is the error code with which the first segment has ended, or empty.
	firstProblem string
	later        requestlog.Record
	// responses counts the site's responses to the request, like pipeline.Progress.Responses.
	responses int
}

// add notes the tries of the segment s. problem is the error code for the segment's body, or empty.
func (h *history) add(s *segment, problem string) {
	if s.request == nil {
		h.firstProblem = problem
		return
	}
	if problem != "" {
		s.request.Record.FailBody(problem)
	}
	h.later.AddResumed(&s.request.Record)
}

func (h *history) writeTo(req *pipeline.Request) {
	if h.firstProblem != "" {
		req.Record.FailBody(h.firstProblem)
	}
	req.Record.AddResumed(&h.later)
	req.Responses = h.responses
}
