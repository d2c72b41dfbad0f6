package pagewatch

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
)

// Review returns what a response means in the light of its host's earlier pages. It is called for each
// try and control request, so a crawl without expected texts and block pages must not take the mutex.
func (s *Stage) Review(r control.Response) site.Summary {
	switch {
	case r.Checked.Has != 0:
		s.noteTexts(&r)
	case r.Checked.Lacks != 0:
		return s.reviewLack(&r)
	case s.hasBlockRules.Load() && r.Request.Method == http.MethodGet && !r.Request.IsThirdParty():
		return s.reviewByBlockRule(&r)
	}
	return r.Checked
}

func keyOf(r *control.Response) key {
	usage := r.Try.UsageKey()
	return key{usage.Principal, r.Try.Proxy().Namespace, usage.Target}
}

// retriesInVain is how many requests in a row must have been retried in vain before a doubt causes
// hardly any more retries. Fewer can be chance if most exits are blocked.
const retriesInVain = 8

// retries says whether other exits help against one kind of doubted response. The zero value allows
// retries.
type retries struct {
	// inVain counts the requests in a row that have ended with the doubted response.
	inVain int
	// allowed is when a retry was last allowed.
	allowed time.Time
}

func (r *retries) areInVain() bool { return r.inVain >= retriesInVain }

// allow reports whether the next doubted response is retried. If retries are in vain, one in a while
// shows whether they still are.
func (r *retries) allow(now time.Time) bool {
	if r.areInVain() && now.Sub(r.allowed) < repeatAfter {
		return false
	}
	r.allowed = now
	return true
}

// marked returns summary with the result Banned, by the rule with that name.
func marked(summary site.Summary, rule string) site.Summary {
	summary.Classification = site.Classification{Result: site.Banned, Rule: rule}
	summary.Name = rule
	return summary
}
