package filter

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// AllowedHosts returns a filter that rejects a request if it names a host which the client's token
// does not allow. The request is then recorded under that host.
func AllowedHosts(hostsOf func(*exits.Client) *hostlist.List) Filter {
	return func(req *pipeline.Request) *message.Failure {
		hosts := hostsOf(req.From)
		if hosts == nil {
			return nil
		}

		named := hostlist.Request{Address: req.Address, ServerName: req.ServerName, Target: req.Path}
		if field := req.Find("Host"); field != nil {
			named.Authority = field.Value
		}

		host, refused := hosts.Refuses(named)
		if !refused {
			return nil
		}
		req.SiteHost = cmp.Or(host, req.SiteHost)
		return failure.HostNotAllowed
	}
}
