package control

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// Response is the response to a client's try or to a control request, whose body has had its time to arrive.
type Response struct {
	*message.Response
	Try       *exits.Try
	Request   *message.Request
	IsControl bool
	// ByRules is what the rules say about the response.
	ByRules site.Summary
	// Checked is ByRules after the search for the expected texts.
	Checked site.Summary
}

// Review returns what r means in the light of the host's earlier pages.
func (s *Sender) Review(r Response) site.Summary {
	isDecided := r.ByRules.Outcome != site.Normal || r.ByRules.Rule != ""
	wantsRawResult := r.Try.IsPinned() && !r.IsControl
	if s.o.Review == nil || isDecided || wantsRawResult {
		return r.Checked
	}
	return s.o.Review(r)
}
