package runs

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// maxRejectedResponses bounds those that a run keeps. Each has up to site.BodyLimit bytes.
const maxRejectedResponses = 100

// FailedAtVendor counts a try in State.VendorErrors. r can be nil.
func (r *Request) FailedAtVendor(status int) {
	if r == nil {
		return
	}
	r.run.update(func() {
		seen := &r.run.state.VendorErrors
		seen.Count++
		seen.Status = cmp.Or(status, seen.Status)
	})
}

// Rejected counts a try in State.Rejections. It keeps the start of the response if the run wants it and
// has none of that kind from the host, and may then wait a second for the body. r and resp can be nil.
func (r *Request) Rejected(sign site.Sign, resp *message.Response) {
	if r == nil {
		return
	}
	r.run.update(func() { r.run.state.Rejections++ })
	if resp == nil || !r.run.KeepsRejections {
		return
	}

	kept := runapi.RejectedResponse{Host: r.outcome.Host, Kind: sign.Name, Status: resp.Status}
	place := r.run.addRejected(kept)
	if place < 0 {
		return
	}
	body := bytes.Clone(site.Content(&resp.Head, resp.Peek(site.BodyLimit).Content))
	r.run.update(func() { r.run.rejected[place].Body = body })
}

// addRejected returns the index of kept, or -1 if it is not wanted.
func (r *Run) addRejected(kept runapi.RejectedResponse) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	isAlike := func(other runapi.RejectedResponse) bool { return other.Host == kept.Host && other.Kind == kept.Kind }
	if len(r.rejected) == maxRejectedResponses || slices.ContainsFunc(r.rejected, isAlike) {
		return -1
	}
	r.rejected = append(r.rejected, kept)
	return len(r.rejected) - 1
}

// RejectedResponses returns those that have a body, in the order of their arrival.
func (r *Run) RejectedResponses() []runapi.RejectedResponse {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.rejected), func(kept runapi.RejectedResponse) bool { return len(kept.Body) == 0 })
}
