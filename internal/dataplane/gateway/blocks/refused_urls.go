package blocks

import (
	"path"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// mostMissingInARow is how many refused files in a row a working file excuses. A longer run may be a ban or a limit behind a cache.
const mostMissingInARow = 20

// refusedURLs is about the runs of URLs that a site refuses without stating an end. They may be forbidden, limited or banned.
type refusedURLs struct {
	// inARow counts the requests since the last page. prefix is the site.PlainPrefix that their URLs have in common.
	inARow int
	prefix string
	doubt  doubt
}

// doubt is the last run for which requests were held back, although its URLs may simply be forbidden. It is zero once a retry or a control
// has shown otherwise.
type doubt struct {
	sign              site.Sign
	prefix, principal string
	onLogin           bool
}

func isBareRefusal(sign site.Sign) bool { return sign.Outcome == site.Refused && !sign.HasRetryAfter }

func (u *refusedURLs) add(r *RejectedTry) {
	if !isBareRefusal(r.Sign) || len(r.Earlier) > 0 {
		return
	}
	u.inARow++
	prefix := site.PlainPrefix(r.Path)
	for u.inARow > 1 && !strings.HasPrefix(u.prefix, prefix) {
		prefix = site.PlainPrefix(strings.TrimSuffix(prefix, "/"))
	}
	u.prefix = prefix
}

func (u *refusedURLs) endRun() { u.inARow = 0 }

// doubtRefusals notes the conclusion c, for which r and the refusals before it are the only evidence.
func (m moment) doubtRefusals(r *RejectedTry, c gatewayapi.Conclusion) {
	m.note(c, r.Sign)
	// Other refusals, such as a known block page, do not mean a forbidden URL.
	if r.Sign.Name == "403" && isBareRefusal(r.Sign) && !m.knows(retryHelps, r.Sign) && m.site.refused.prefix != "" {
		m.site.refused.doubt = doubt{sign: r.Sign, prefix: m.site.refused.prefix, principal: r.Origin.Principal, onLogin: c == gatewayapi.Limits}
	}
}

// qualify makes f name the forbidden URLs too, if it rests on d. Other principals must not see their prefix.
func (d doubt) qualify(f *gatewayapi.Finding) {
	doubted := gatewayapi.Forbids
	if d.onLogin {
		doubted = gatewayapi.Limits
	}
	if f.Conclusion != doubted || f.Sign != d.sign.Name || f.Principal != d.principal {
		return
	}
	f.Unsure = true
	f.Login = d.onLogin
	f.ForbiddenPath = d.prefix
}

// showsMissingFile reports whether the working control c excuses the refused requests of q, although a cache may have served it.
// Object stores respond to a missing file with 403, which is far more common than a ban behind a cache that ignores queries.
func (j judge) showsMissingFile(q *Check, c *ControlResult, sign site.Sign) bool {
	switch {
	case !c.Normal(), !c.Static, q.rejected > 0, !isBareRefusal(sign), len(q.waiting) == 0:
		return false
	case j.knows(retryHelps, sign), j.site.refused.inARow > mostMissingInARow:
		return false
	}
	// A refusal does not say what its page would have been, so only the URL can show that it is of the control's kind.
	kind := extensionOf(q.Control.Path)
	isOtherKind := func(r *RejectedTry) bool { return extensionOf(r.Path) != kind }
	return kind != "" && kind != ".php" && !slices.ContainsFunc(q.waiting, isOtherKind)
}

func extensionOf(url string) string {
	url, _, _ = strings.Cut(url, "?")
	return path.Ext(url)
}
