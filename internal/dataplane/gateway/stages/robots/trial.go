package robots

import (
	"context"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// confirmTrial reports whether the robots.txt for k is still in the state refused, so that a
// client's request must be sent as a trial. It is called after begin. If an earlier trial has
// changed the state, it calls end.
func (s *Stage) confirmTrial(k key) bool {
	if f := s.o.Cache.get(k); f != nil && f.state == refused {
		return true
	}
	s.end(k)
	return false
}

// trial sends req although the site has refused its robots.txt files, as RFC 9309 allows, and then
// calls end for the first of those files. The other requests wait meanwhile. If the files were
// refused only because the exits were banned, req is therefore the only request that reaches the
// site before the rules are read.
func (s *Stage) trial(ctx context.Context, req *pipeline.Request, files []key) (*message.Response, *message.Failure) {
	defer s.end(files[0])
	req.Barred = slices.DeleteFunc(req.Barred, func(namespace string) bool { return indexOf(files, namespace) >= 0 })
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed != nil || req.Classification.Result != site.OK || resp.Status >= http.StatusInternalServerError {
		return resp, failed
	}

	if i := indexOf(files, req.LastTry.Proxy().Namespace); i >= 0 {
		served := &file{state: pageServed}
		if req.From.Session == "" {
			// The exit of a session is not reused to fetch robots.txt, because a vendor's exit
			// belongs to its session.
			served.working = req.LastTry.Ref().Affinity(s.o.Clock.Now().Add(fetchTime))
		}
		s.o.Cache.put(files[i], served)
	}
	return resp, nil
}

func indexOf(files []key, namespace string) int {
	return slices.IndexFunc(files, func(k key) bool { return k.namespace == namespace })
}
