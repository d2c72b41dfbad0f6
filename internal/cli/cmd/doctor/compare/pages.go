package compare

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// isPage reports whether r is what a crawler wants. A Site's rule can declare any status to be that.
func (r Response) isPage() bool {
	return r.Result == site.OK && (r.Status < http.StatusMultipleChoices || r.Rule != "")
}

// isNoPage reports whether r is a redirect or an error status of the site that no rule has
// recognized as a block.
func (r Response) isNoPage() bool {
	return r.Status != 0 && !r.isPage() && (r.Result == site.OK || r.Result == Failed)
}

// withoutBlock returns the finding of a group in which no rule has recognized a block.
func (g *Group) withoutBlock() Finding {
	switch {
	case slices.ContainsFunc(g.responses(), Response.isNoPage):
		return NoPage
	case slices.ContainsFunc(g.Exits, func(e Exit) bool { return e.Banned }):
		return InCooldown
	}
	return Works
}

func (r *Report) explainNoPage(q Question, found []Group) {
	r.Message = fmt.Sprintf("Through %s, %s responds with %s instead of a page.",
		q.names(found), q.URL, statuses(found, Response.isNoPage))
	if statuses(r.Groups, Response.isPage) != "" {
		r.Message += " Other requests get the page, so this is probably a block, a limit or an overload."
		r.Next = step("See what the gateway concludes during a crawl", "epx", "top", "--site", q.Host)
		return
	}

	r.Message += " That can be a block that no rule recognizes, or the site's usual response."
	r.Next = step("Look at the response, and then compare a URL that has a page",
		"epx", "run", "--", "curl", "-i", q.URL)
}

// statuses lists those of the responses that selected accepts.
func statuses(groups []Group, selected func(Response) bool) string {
	var codes []string
	for _, g := range groups {
		for _, r := range g.responses() {
			if selected(r) {
				codes = append(codes, strconv.Itoa(r.Status))
			}
		}
	}

	slices.Sort(codes)
	return strings.Join(slices.Compact(codes), " or ")
}
