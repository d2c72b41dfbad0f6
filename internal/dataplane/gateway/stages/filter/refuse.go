package filter

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// refusedBySite returns a filter that bars a request from the exits of each namespace whose Site
// refuses the request.
func refusedBySite(sites *site.Holder, namespacesOf func(*exits.Client) []string) Filter {
	return func(req *pipeline.Request) *message.Failure {
		index := sites.Index()
		if !index.RefusesAny() {
			return nil
		}

		var kind site.Resource
		if req.Inspected {
			kind = site.ResourceOf(req.Request)
		}

		refusing := index.RefusingNamespaces(req.SiteHost, kind)
		if len(refusing) == 0 {
			return nil
		}
		return req.Bar(refusing, namespacesOf(req.From), failure.RefusedBySite)
	}
}
