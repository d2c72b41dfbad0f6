package blocks

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
)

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

func (u *refusedURLs) add(r *RejectedTry) {
	if !model.IsBareRefusal(r.Sign) || len(r.Earlier) > 0 {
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
	if r.Sign.Name == "403" && model.IsBareRefusal(r.Sign) && !m.knows(retryHelps, r.Sign) && m.site.refused.prefix != "" {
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
