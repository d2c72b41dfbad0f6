package pagewatch

import (
	"hash/maphash"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

const (
	// smallPage is the largest size of a block page, in bytes as they are sent.
	smallPage = 32 << 10
	// large stands for the size of every body that is larger than smallPage.
	large = 1 << 30
	// idRoom is by how many bytes the size of a block page can vary because of the IDs that it contains.
	idRoom = 64
)

var seed = maphash.MakeSeed()

func hash(text string) uint64 { return maphash.String(seed, text) }

// shape has the properties of a response that are known without examining the content of its
// body, such as its status and size.
type shape struct {
	status int
	size   int
	// target is the hash of where a redirect leads. It is 0 for any other response.
	target uint64
	isHTML bool
}

// shapeOf returns the shape of a response. It reports false for a response that is not watched for
// block pages.
func shapeOf(req *pipeline.Request, resp *message.Head) (_ shape, watched bool) {
	switch {
	case req.Method != http.MethodGet, req.Length != 0, req.IsThirdParty():
		return shape{}, false
	case req.Classification.Rule != "": // A rule has matched, so the user has said what the response means.
		return shape{}, false
	case resp.Status >= http.StatusInternalServerError,
		resp.Status == http.StatusNotModified, resp.Status == http.StatusPartialContent:
		return shape{}, false
	case req.LastTry.Site().MaxTries() == 1: // A maxTries of 1 turns the gateway's own requests off.
		return shape{}, false
	}
	return shapeOfResponse(resp, req.Received)
}

// shapeOfResponse is like shapeOf, for a response of which so many bytes have been received.
func shapeOfResponse(resp *message.Head, received int64) (_ shape, isPage bool) {
	if target := targetOf(resp); target != "" {
		return shape{status: resp.Status, target: hash(target)}, true
	}

	kind := resp.Find("Content-Type")
	if kind == nil {
		return shape{}, false
	}

	s := shape{status: resp.Status, size: large, isHTML: strings.Contains(kind.Value, "html")}
	if size := max(resp.Length, received); size <= smallPage {
		s.size = int(size)
	}
	hasArrived := received > 0 || resp.Length == 0 // A stream or a download is not a page.
	return s, hasArrived && (s.isHTML || strings.Contains(kind.Value, "json"))
}

// targetOf returns where a redirect leads, or "" for another response. It leaves out the query,
// which usually contains the URL that was asked for.
func targetOf(resp *message.Head) string {
	if resp.Status/100 != 3 {
		return ""
	}

	location := resp.Find("Location")
	if location == nil {
		return ""
	}
	target, _, _ := strings.Cut(location.Value, "?")
	return target
}

// isWithin reports whether the shapes differ only in size, and by at most that percentage.
func (s shape) isWithin(percent int, other shape) bool {
	if s.status != other.status || s.target != other.target || s.isHTML != other.isHTML {
		return false
	}
	return max(s.size-other.size, other.size-s.size) <= idRoom+s.size/100*percent
}
